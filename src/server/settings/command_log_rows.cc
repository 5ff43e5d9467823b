// Settings of SLOWLOG and COMMANDLOG.
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr SettingRow kCommandLogSettingRows[] = {
    {.name = "slowlog-log-slower-than",
     .alias = "commandlog-execution-slower-than",
     .group = SettingGroup::monitoring,
     .kind = Integer{.field = &V::slowlog_log_slower_than_us, .low = -1, .high = INT64_MAX},
     .help = "Commands that run longer than this many microseconds enter the slow log. 0: every "
             "command; -1: none. An entry keeps at most 32 arguments of 128 bytes each."},
    {.name = "slowlog-max-len",
     .alias = "commandlog-slow-execution-max-len",
     .group = SettingGroup::monitoring,
     .kind = Integer{.field = &V::slowlog_max_len, .low = 0, .high = INT64_MAX},
     .help = "Maximum number of entries in the slow log. Each takes up to about 5 KiB."},
    {.name = "commandlog-request-larger-than",
     .group = SettingGroup::monitoring,
     .kind = Integer{.field = &V::commandlog_request_larger_than, .low = -1, .high = INT64_MAX},
     .help = "Requests of at least this many bytes enter the `large-request` log of COMMANDLOG. "
             "0: every request; -1: none."},
    {.name = "commandlog-large-request-max-len",
     .group = SettingGroup::monitoring,
     .kind = Integer{.field = &V::commandlog_large_request_max_len, .low = 0, .high = INT64_MAX},
     .help = "Maximum number of entries in the `large-request` log. Each takes up to about 5 KiB."},
    {.name = "commandlog-reply-larger-than",
     .group = SettingGroup::monitoring,
     .kind = Integer{.field = &V::commandlog_reply_larger_than, .low = -1, .high = INT64_MAX},
     .help = "Replies of at least this many bytes enter the `large-reply` log of COMMANDLOG. 0: "
             "every reply; -1: none."},
    {.name = "commandlog-large-reply-max-len",
     .group = SettingGroup::monitoring,
     .kind = Integer{.field = &V::commandlog_large_reply_max_len, .low = 0, .high = INT64_MAX},
     .help = "Maximum number of entries in the `large-reply` log. Each takes up to about 5 KiB."},
};

}  // namespace

std::span<const SettingRow> command_log_rows() { return kCommandLogSettingRows; }

}  // namespace quoris::server
