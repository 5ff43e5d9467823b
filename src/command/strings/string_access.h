// What string handlers share: a value as a reply, a part of one that is written.
#pragma once

#include <algorithm>
#include <cstdint>

#include "command/value_access.h"

namespace quoris::command {

// REQUIRES: entry is a string.
inline void reply_string(DataContext& context, const store::Entry& entry) {
  reply_element(context, entry.string());
}

// Replies the value as GET does: null for no entry. False if WRONGTYPE was the reply.
inline bool reply_string_or_null(DataContext& context, const store::Entry* entry) {
  if (!check_type(context, entry, store::Type::string)) return false;
  if (entry == nullptr) {
    context.reply().null();
  } else {
    reply_string(context, *entry);
  }
  return true;
}

// Returns false after an error reply if the node has no memory to extend the string to `size`
// bytes. `entry` may be null. A string that outgrows its allocation is copied to a new one.
[[nodiscard]] inline bool require_string_memory(DataContext& context, const store::Entry* entry,
                                                uint64_t size) {
  if (size <= MemoryNeed::kUncheckedMax) [[likely]]
    return true;
  if (entry != nullptr && size <= entry->string().size()) return true;
  constexpr uint64_t kSpareBytesMax = 1 << 20;  // as Keyspace::resize_string() adds
  const uint64_t old_bytes = entry == nullptr ? 0 : entry->own_memory();
  const uint64_t needed =
      store::Entry::layout(context.argument(1).size(), std::min(size, store::kLengthMax), true)
          .size;
  if (needed <= old_bytes) return true;
  const uint64_t bytes = store::allocator_size_class(needed + std::min(size, kSpareBytesMax));
  // A short append is an ordinary write, whatever spare room comes with it.
  return context.require_memory({.kept = needed - old_bytes, .allocated = bytes});
}

// Puts `bytes` at `offset`, behind zeros if that is behind the end; makes the string if `entry` is
// null, which find_for_write() returned for `key`. Returns the entry as it is afterwards.
store::Entry& write_range(DataContext& context, const store::HashedKey& key, store::Entry* entry,
                          uint64_t offset, std::string_view bytes);

}  // namespace quoris::command
