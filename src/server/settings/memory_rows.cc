// Settings of the process's memory as a whole.
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr SettingRow kProcessMemoryRows[] = {
    {.name = "memory-limit",
     .group = SettingGroup::limits,
     .flags = not_in_redis | immutable,
     .kind = MemorySize{.field = &V::memory_limit, .low = 0, .high = INT64_MAX},
     .help = "Memory that the whole process may use. To stay within it, the node refuses requests "
             "and disconnects clients. A percentage in `maxmemory` refers to it. 0: the lowest of "
             "the machine's memory, the container's limit and the process's resource limits, "
             "which the node reads again every second. If the node shares its machine, give a "
             "size, or a percentage of that memory such as `25%`."},
    {.name = "activedefrag",
     .group = SettingGroup::limits,
     .kind = YesNo{.field = &V::activedefrag},
     .help = "Enables active defragmentation, which returns memory to the system after many "
             "deletes. Redis has this off by default."},
    {.name = "active-defrag-ignore-bytes",
     .group = SettingGroup::limits,
     .kind = MemorySize{.field = &V::active_defrag_ignore_bytes, .low = 1, .high = UINT64_MAX},
     .help =
         "Defragmentation runs only if fragmentation wastes more than this many bytes, and "
         "also exceeds `active-defrag-threshold-lower`. The memory budget may lower the default."},
    {.name = "active-defrag-threshold-lower",
     .group = SettingGroup::limits,
     .kind = Integer{.field = &V::active_defrag_threshold_lower, .low = 0, .high = 1000},
     .help = "Defragmentation runs only if fragmentation wastes more than this percentage of "
             "used memory, and also exceeds `active-defrag-ignore-bytes`. The memory budget may "
             "lower the default."},
    {.name = "active-defrag-cycle-max",
     .group = SettingGroup::limits,
     .kind = Integer{.field = &V::active_defrag_cycle_max, .low = 1, .high = 99},
     .help = "Maximum percentage of time spent on defragmentation, in slices of a millisecond. "
             "It takes more while fragmentation grows towards `memory-limit`."},
};

}  // namespace

std::span<const SettingRow> memory_rows() { return kProcessMemoryRows; }

}  // namespace quoris::server
