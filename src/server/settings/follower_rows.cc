// Settings of the journal, and of the followers that read it.
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr SettingRow kFollowerRows[] = {
    {.name = "repl-backlog-ttl",
     .group = SettingGroup::cluster,
     .kind = Integer{.field = &V::repl_backlog_ttl_s, .low = 0, .high = INT64_MAX},
     .help = "Seconds without a follower after which the journal is removed, so that writes no "
             "longer pay for it. A follower that returns later needs a full copy. 0: never."},
    {.name = "repl-backlog-disk-size",
     .group = SettingGroup::cluster,
     .flags = not_in_redis,
     .kind = MemorySize{.field = &V::repl_backlog_disk_size, .low = 0, .high = UINT64_MAX},
     .help = "Maximum bytes of the journal that are kept in files, for followers that have missed "
             "more than `repl-backlog-size`. The files are removed when the disk is almost full. "
             "0: no files."},
    {.name = "repl-timeout",
     .group = SettingGroup::cluster,
     .kind = Integer{.field = &V::repl_timeout_s, .low = 1, .high = INT32_MAX},
     .help = "Seconds after which a silent follower is disconnected."},
};

}  // namespace

std::span<const SettingRow> follower_setting_rows() { return kFollowerRows; }

}  // namespace quoris::server
