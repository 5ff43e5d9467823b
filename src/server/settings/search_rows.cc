// Settings of search queries, under the names that Redis 8 gives them.
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

constexpr SettingRow kSearchSettingRows[] = {
    {.name = "search-default-dialect",
     .group = SettingGroup::commands,
     .flags = not_in_redis | in_map,
     .kind = Integer{.field = &SettingValues::search_default_dialect, .low = 1, .high = 4},
     .help = "Dialect of a search query without `DIALECT`. Indexes on JSON take only 1 and 2."},
    {.name = "search-timeout",
     .group = SettingGroup::commands,
     .flags = not_in_redis | in_map,
     .kind = Integer{.field = &SettingValues::search_timeout_ms, .low = 0, .high = INT64_MAX},
     .help = "Milliseconds after which a search query without `TIMEOUT` fails. 0: one day."},
    {.name = "search-max-search-results",
     .group = SettingGroup::commands,
     .flags = not_in_redis | in_map,
     .kind =
         Integer{.field = &SettingValues::search_max_search_results, .low = 0, .high = 1'000'000},
     .help = "Largest offset and count in the `LIMIT` of FT.SEARCH."},
    {.name = "search-max-aggregate-results",
     .group = SettingGroup::commands,
     .flags = not_in_redis | in_map,
     .kind =
         Integer{
             .field = &SettingValues::search_max_aggregate_results, .low = 0, .high = 1'000'000},
     .help = "Most rows in a reply of FT.AGGREGATE without a cursor. A larger reply is an error."},
};

}  // namespace

std::span<const SettingRow> search_setting_rows() { return kSearchSettingRows; }

}  // namespace quoris::server
