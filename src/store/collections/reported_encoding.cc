#include "store/collections/reported_encoding.h"

#include <algorithm>

#include "store/collections/list/list_value.h"
#include "store/collections/listpack_size.h"

namespace quoris::store {
namespace {

bool fits_one_listpack(const Entry& entry, const BlockLimits& limits) {
  constexpr size_t kEmptyListpackBytes = 7;
  const ListView list(entry);
  if (list.size() > limits.items) return false;
  // In a listpack, an item's size differs by at most 1/32, except that an integer may be a byte
  // shorter. So the stored size decides, unless it is near the limit.
  const size_t stored =
      list.blocks() != nullptr ? list.blocks()->item_bytes(2 * limits.bytes) : entry.block().size();
  if (kEmptyListpackBytes + stored + stored / 32 <= limits.bytes) return true;
  if (stored - stored / 32 > limits.bytes + std::min(list.size(), stored / 3)) return false;
  size_t bytes = kEmptyListpackBytes;
  list.forward(0, [&](const StringView& item) {
    bytes += listpack_element(item);
    return bytes <= limits.bytes;
  });
  return bytes <= limits.bytes;
}

}  // namespace

std::string_view reported_encoding(const Entry& entry, const CollectionLimits& limits) {
  if (is_record_type(entry.type())) return encoding_name(entry.type(), entry.encoding());
  const bool is_listpack = entry.type() == Type::list
                               ? fits_one_listpack(entry, block_limits(limits.list_max_packed))
                               : entry.encoding() == Encoding::packed;
  return is_listpack ? "listpack" : encoding_name(entry.type(), entry.encoding());
}

}  // namespace quoris::store
