// Settings that limit the compact encodings of sets.
#include <limits>

#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr int64_t kSetLimitMax = std::numeric_limits<int64_t>::max();

constexpr SettingRow kSetEncodingRows[] = {
    {.name = "set-max-intset-entries",
     .group = SettingGroup::data,
     .kind = Integer{.field = &V::set_max_intset_entries, .low = 0, .high = kSetLimitMax},
     .help = "Maximum number of members of a set with the `intset` encoding: a sorted array of 2 "
             "to 8 bytes per integer, with inserts in linear time. A larger set becomes a hash "
             "table."},
    {.name = "set-max-listpack-entries",
     .group = SettingGroup::data,
     .kind = Integer{.field = &V::set_max_listpack_entries, .low = 0, .high = kSetLimitMax},
     .help = "Maximum number of members of a set with the `listpack` encoding, which saves memory "
             "but is searched linearly. A larger set becomes a hash table."},
    {.name = "set-max-listpack-value",
     .group = SettingGroup::data,
     .kind = MemorySize{.field = &V::set_max_listpack_value, .low = 0, .high = kSetLimitMax},
     .help = "Maximum length in bytes of a member of a set with the `listpack` encoding."},
};

}  // namespace

std::span<const SettingRow> set_encoding_rows() { return kSetEncodingRows; }

}  // namespace quoris::server
