// Settings of the files that are kept for a restore to an earlier time.
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr SettingRow kRetentionRows[] = {
    {.name = "restore-retention",
     .group = SettingGroup::data,
     .flags = not_in_redis | all_nodes,
     .kind = Integer{.field = &V::restore_retention_s, .low = 0, .high = INT32_MAX},
     .help = "Seconds for which old snapshots and logs are kept for `quoris restore --until` and "
             "`--before-flush`. Needs `appendonly yes`. Files are removed earlier if they exceed "
             "`restore-retention-size` or the disk is almost full. 0: keeps only the files that "
             "a restart needs. `discarded-*.aof`, `cut-*.qlog` and `set-aside` expire after the "
             "same time."},
    {.name = "restore-retention-size",
     .group = SettingGroup::data,
     .flags = not_in_redis | all_nodes,
     .kind = MemorySize{.field = &V::restore_retention_size, .low = 0, .high = UINT64_MAX},
     .help = "Maximum bytes of the files that only `restore-retention` keeps. The files that undo "
             "a flush are removed last. 0: as much as keeps the data directory within five times "
             "its largest snapshot, plus 100 MB."},
};

}  // namespace

std::span<const SettingRow> retention_rows() { return kRetentionRows; }

}  // namespace quoris::server
