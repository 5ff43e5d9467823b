// Writer: sorted sets.
#include <algorithm>

#include "base/assert.h"
#include "store/collections/zset/zset_value.h"
#include "store/write/undo_log.h"
#include "store/write/writer.h"

namespace quoris::store {

ScoreChanges Writer::zset_set(const HashedKey& key, Entry* entry,
                              std::span<const ScoredMember> members, const ScoreRules& rules,
                              std::string_view event) {
  QUORIS_ASSERT(!members.empty());
  // A set that is made gets its first member, so that it is never left empty.
  if (entry == nullptr) QUORIS_ASSERT(!rules.only_present);
  for (const ScoredMember& member : members) {
    store_.before_change(db_, key, ValueChange::of_members({&member.member, 1}));
  }
  if (undo_log() != nullptr && !undo_log()->save_scores({db_, key, entry}, members)) [[unlikely]]
    return {};
  const Version base = entry == nullptr ? kNoVersion : entry->version();
  if (entry == nullptr) {
    const std::string block = packed::empty_block();
    entry = &create(key, {.type = Type::zset, .encoding = Encoding::packed, .block = block});
  }
  ZsetValue value(keyspace_, key, *entry, store_.limits());
  if (!rules.only_present) {
    const auto name_at = [members](size_t i) { return StringView{.bytes = members[i].member}; };
    value.expect(batch_for(*entry, members.size(), name_at, keyspace_.secret(), store_.breath()));
  }
  ScoreChanges changes;
  elements_.clear();
  for (const ScoredMember& member : members) {
    changes.last = value.set(member.member, member.score, rules);
    const bool added = changes.last.change == ScoreChange::added;
    if (!added && changes.last.change != ScoreChange::updated) continue;
    ++(added ? changes.added : changes.updated);
    note_element(member.member);
    if (sink_ != nullptr) {
      char scratch[sizeof(double)];
      packed::append(elements_, score_element(changes.last.stored, scratch));
    }
  }
  const size_t changed = changes.added + changes.updated;
  if (changed == 0) {
    unchanged();
    return changes;
  }
  finish({.key = key, .base = base, .elements = changed, .event = event}, value.entry(),
         value.size(), {.kind = MutationKind::set_elements, .key = {}, .value = {}});
  return changes;
}

void Writer::zset_remove_range(const HashedKey& key, Entry& entry, size_t rank, size_t count,
                               std::string_view event) {
  QUORIS_ASSERT(count > 0);
  const Change change{.key = key, .base = entry.version(), .elements = count, .event = event};
  ZsetValue value(keyspace_, key, entry, store_.limits());
  const size_t left = value.size() - count;
  elements_.clear();
  // A whole set goes with its key.
  if (left > 0) {
    store_.before_change(db_, key, ValueChange::of_members({}));
    if (undo_log() != nullptr && !undo_log()->save_ranks({db_, key, &entry}, rank, count))
        [[unlikely]]
      return;
    value.remove_range(rank, count, [this, &key](const StringView& member) {
      store_.before_change(db_, key, ValueChange::of_members({&member.bytes, 1}));
      note_element(member);
    });
  }
  finish(change, value.entry(), left,
         {.kind = MutationKind::remove_elements, .key = {}, .value = {}});
}

void Writer::zset_store(const HashedKey& key, std::span<ScoredMember> members,
                        std::string_view event) {
  if (members.empty()) {
    if (remove(key)) notify(EventClass::generic, "del", key.bytes);
    return;
  }
  const std::optional<Type> before = type_for_events(key);
  if (!std::is_sorted(members.begin(), members.end())) std::sort(members.begin(), members.end());
  if (ZsetValue::fits(members, store_.limits())) {
    const std::string block = ZsetValue::block_of(members);
    put_block(key, {.type = Type::zset, .block = block}, kNoExpiry);
  } else {
    auto value = std::make_unique<SortedMembers>(keyspace_.secret());
    value->reserve(members.size());
    for (const ScoredMember& member : members) {
      store_.breath().work();
      value->insert(member.member, member.score);
    }
    put_large(key, Type::zset, std::move(value), kNoExpiry);
  }
  notify_overwritten(key.bytes, before, Type::zset);
  if (!event.empty()) notify(EventClass::zset, event, key.bytes);
}

}  // namespace quoris::store
