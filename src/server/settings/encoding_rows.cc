// Settings that limit the compact encodings of values.
#include <limits>

#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr int64_t kEncodingLimitMax = std::numeric_limits<int64_t>::max();

constexpr SettingRow kEncodingRows[] = {
    {.name = "hash-max-listpack-entries",
     .alias = "hash-max-ziplist-entries",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = Integer{.field = &V::hash_max_listpack_entries, .low = 0, .high = kEncodingLimitMax},
     .help = "Maximum number of fields of a hash with the `listpack` encoding, which saves memory "
             "but is searched linearly and may be copied on a change. A larger hash becomes a "
             "hash table at its next write, and stays one. A listpack never exceeds 32767 fields "
             "or 1 MiB."},
    {.name = "hash-max-listpack-value",
     .alias = "hash-max-ziplist-value",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = MemorySize{.field = &V::hash_max_listpack_value,
                        .low = 0,
                        .high = static_cast<uint64_t>(kEncodingLimitMax)},
     .help = "Maximum length in bytes of a field or value in a hash with the `listpack` encoding."},
    {.name = "hll-sparse-max-bytes",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = MemorySize{.field = &V::hll_sparse_max_bytes,
                        .low = 0,
                        .high = static_cast<uint64_t>(kEncodingLimitMax)},
     .help = "Maximum size of a HyperLogLog in the sparse encoding, which is slower to update. "
             "The dense encoding takes 12304 bytes."},
    {.name = "set-max-intset-entries",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = Integer{.field = &V::set_max_intset_entries, .low = 0, .high = kEncodingLimitMax},
     .help = "Maximum number of members of a set with the `intset` encoding: a sorted array of 2 "
             "to 8 bytes per integer, with inserts in linear time. A larger set becomes a hash "
             "table."},
    {.name = "set-max-listpack-entries",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = Integer{.field = &V::set_max_listpack_entries, .low = 0, .high = kEncodingLimitMax},
     .help = "Maximum number of members of a set with the `listpack` encoding, which saves memory "
             "but is searched linearly. A larger set becomes a hash table."},
    {.name = "set-max-listpack-value",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = MemorySize{.field = &V::set_max_listpack_value, .low = 0, .high = kEncodingLimitMax},
     .help = "Maximum length in bytes of a member of a set with the `listpack` encoding."},
    {.name = "zset-max-listpack-entries",
     .alias = "zset-max-ziplist-entries",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = Integer{.field = &V::zset_max_listpack_entries, .low = 0, .high = kEncodingLimitMax},
     .help = "Maximum number of members of a sorted set with the `listpack` encoding."},
    {.name = "zset-max-listpack-value",
     .alias = "zset-max-ziplist-value",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = MemorySize{.field = &V::zset_max_listpack_value,
                        .low = 0,
                        .high = static_cast<uint64_t>(kEncodingLimitMax)},
     .help = "Maximum length in bytes of a member of a sorted set with the `listpack` encoding."},
    {.name = "list-max-listpack-size",
     .alias = "list-max-ziplist-size",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = Integer{.field = &V::list_max_listpack_size, .low = INT32_MIN, .high = INT32_MAX},
     .help = "Size of a list's blocks: -1 to -5 mean 4, 8, 16, 32 and 64 KiB, and a positive "
             "value is a number of items. Larger blocks take less memory per item; smaller ones "
             "make changes in the middle cheaper."},
    {.name = "list-compress-depth",
     .group = SettingGroup::data,
     .kind = Integer{.field = &V::list_compress_depth, .low = 0, .high = INT32_MAX},
     .help = "Accepted for compatibility, and ignored: lists are not compressed."},
    {.name = "stream-node-max-bytes",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind =
         MemorySize{
             .field = &V::stream_node_max_bytes, .low = 0, .high = uint64_t{kEncodingLimitMax}},
     .help = "Maximum size of a block of stream entries, counted as in Redis. 0: no limit. An "
             "approximate XTRIM removes whole blocks. Larger blocks take less memory per entry, "
             "but slow down XDEL and lookups of single entries."},
    {.name = "stream-node-max-entries",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = Integer{.field = &V::stream_node_max_entries, .low = 0, .high = kEncodingLimitMax},
     .help = "Maximum number of entries in a stream's block. 0: no limit."},
};

}  // namespace

std::span<const SettingRow> encoding_rows() { return kEncodingRows; }

}  // namespace quoris::server
