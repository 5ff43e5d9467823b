// Collections whatever their type is: their size, and their elements as mutations carry them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "store/entry.h"
#include "store/piece_buffer.h"

namespace quoris::store {

// Fields of a hash, members, items. REQUIRES: the entry holds a built-in collection.
[[nodiscard]] size_t collection_size(const Entry& entry);

// Calls `piece(elements, count)` with runs of encoded elements in the value's order: once for a
// small collection, and with about `bytes` each time for a large one. `count` is the number of
// items, members or fields in the run. A hash whose fields may expire has three elements for each
// field. A record type yields its block or its opaque runs instead, each with a count of 1.
void for_each_piece(const Entry& entry, size_t bytes,
                    const std::function<void(std::string_view elements, size_t count)>& piece);

// Where a piece of a large hash, set or sorted set ends, and what is in it.
struct ScannedElements {
  uint64_t cursor = 0;  // where the next begins; 0: there is none
  size_t count = 0;
};

// The elements from `cursor` on (0 at first), encoded behind `out` until they are about `bytes`;
// at least one if there are any. What is there from the first piece to the last is met, whatever
// is changed meanwhile. REQUIRES: a large hash, set or sorted set.
ScannedElements scan_elements(const Entry& entry, uint64_t cursor, size_t bytes, PieceBuffer& out);

// Encodes a member, or a field, with what belongs to it behind `out`. False: it is not there.
// REQUIRES: a hash, set or sorted set.
[[nodiscard]] bool append_found(const Entry& entry, std::string_view name, std::string& out);

}  // namespace quoris::store
