// What the handlers of all types share: the check of a value's type, an element as a reply.
#pragma once

#include "command/data_context.h"
#include "command/errors.h"
#include "store/entry.h"

namespace quoris::command {

// False, and WRONGTYPE is the reply, if the entry holds another type. No entry at all passes.
[[nodiscard]] inline bool check_type(DataContext& context, const store::Entry* entry,
                                     store::Type type) {
  if (entry == nullptr || entry->type() == type) [[likely]] {
    return true;
  }
  context.reply().error(errors::kWrongType);
  return false;
}

// Deletes a key regardless of its value. Returns false if it is absent; a cluster then still gets a
// tombstone, so that an older hint does not bring the key back.
inline bool delete_key(DataContext& context, const store::HashedKey& key) {
  if (context.writer().remove(key)) return true;
  if (context.settings().is_partition) context.writer().remove_absent(key);
  return false;
}

// Stores the result of a command such as ZUNIONSTORE. An empty result deletes the key as DEL does.
inline void store_sorted_set(DataContext& context, const store::HashedKey& key,
                             std::span<store::ScoredMember> members, std::string_view event) {
  if (!members.empty()) return context.writer().zset_store(key, members, event);
  if (delete_key(context, key)) context.notify(store::EventClass::generic, "del", key.bytes);
}

// Repeats a find_for_read() of this command without counting it. The keyspace itself may still hold
// a key that has expired, or a hash whose fields all have.
[[nodiscard]] inline const store::Entry* find_again(DataContext& context,
                                                    const store::HashedKey& key) {
  using enum store::LookupFlags;
  return context.writer().find_for_read(key, no_touch | no_stats | no_event);
}

// A member, a field, an item, a string's value: as a bulk.
inline void reply_element(DataContext& context, const store::StringView& element) {
  if (element.is_integer) {
    context.reply().bulk_integer(element.integer);
  } else {
    context.reply().bulk(element.bytes);
  }
}

}  // namespace quoris::command
