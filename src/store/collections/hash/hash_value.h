// A hash in an entry, whichever form it has: HashView to read it, HashValue to change it.
//
// Forms: packed (field and value in turn, in the order in which they came) up to the limits of
// CollectionLimits, then a HashTable, for good. With the first field that expires the entry gets
// one of the two encodings whose fields may have times, for good as well: in a block each field has
// its time behind its value then, as an integer (0: it stays).
// A view is valid until the hash is changed. HashValue may move the entry: take entry() afterwards.
#pragma once

#include <algorithm>
#include <functional>
#include <limits>
#include <optional>
#include <string_view>
#include <type_traits>

#include "store/collections/collection_limits.h"
#include "store/collections/member_table.h"
#include "store/collections/name_batch.h"
#include "store/collections/packed.h"
#include "store/keyspace/keyspace.h"

namespace quoris::store {

// When the earliest field goes, or earlier; in the units of store/keyspace/due_time.h.
// REQUIRES: entry.has_field_times().
[[nodiscard]] uint32_t earliest_field_due(const Entry& entry);

// Elements that stand for a field in a mutation, and in a block.
[[nodiscard]] constexpr size_t elements_of_field(Encoding encoding) {
  return encoding >= Encoding::timed_large ? 3 : 2;
}

// A field's time as an element, and back.
[[nodiscard]] constexpr StringView time_element(int64_t expire_at_ms) {
  // Nothing is due at 0; what is gone since 1970 is gone since a moment later as well.
  const int64_t at_ms = expire_at_ms == kNoExpiry ? 0 : std::max<int64_t>(expire_at_ms, 1);
  return {.is_integer = true, .integer = at_ms, .bytes = {}};
}

[[nodiscard]] constexpr int64_t time_of(const StringView& element) {
  return element.integer == 0 ? kNoExpiry : element.integer;
}

class HashView {
 public:
  // All fields are shown.
  static constexpr int64_t kNothingOver = std::numeric_limits<int64_t>::min();

  // Fields whose time was up at `over_ms` are as good as gone. REQUIRES: entry.type() is hash.
  explicit HashView(const Entry& entry, int64_t over_ms = kNothingOver);

  [[nodiscard]] size_t size() const;
  [[nodiscard]] bool is_empty() const;
  [[nodiscard]] std::optional<StringView> find(std::string_view field) const;

  struct Timed {
    StringView value;
    int64_t expire_at_ms = kNoExpiry;
  };

  [[nodiscard]] std::optional<Timed> find_timed(std::string_view field) const;

  struct Pair {
    StringView field;
    StringView value;
  };

  // Each field as likely as any other. REQUIRES: size() > 0.
  [[nodiscard]] Pair random(Rng& rng) const;

  // True if random() takes as long for many fields as for few: it draws from a table, and at least
  // half of what is there is shown. A field's bytes have a place of their own then.
  [[nodiscard]] bool is_quick_to_draw() const {
    return table_ != nullptr && count_over() <= table_->size() / 2;
  }

  // `visit(StringView field, StringView value)` returns false to stop; it may take the field's time
  // as well. The order is that of the block, or of the table's walk; it stays the same while
  // nothing is changed.
  template <class Visit>
  void for_each(Visit&& visit) const;

  // One call of HSCAN: a block is visited whole, and the next cursor is 0 then.
  template <class Visit>
  uint64_t scan(uint64_t cursor, size_t count, Visit&& visit) const;

 private:
  static constexpr size_t kNotCounted = std::numeric_limits<size_t>::max();

  [[nodiscard]] bool is_over(int64_t expire_at_ms) const {
    return expire_at_ms <= over_ms_ && expire_at_ms != kNoExpiry;
  }

  // Fields that are not shown.
  [[nodiscard]] size_t count_over() const;

  template <class Visit>
  void for_each_in_block(Visit&& visit) const;

  // With the time, if the visitor wants it.
  template <class Visit>
  static auto call(Visit& visit, const StringView& field, const StringView& value,
                   int64_t expire_at_ms) {
    if constexpr (std::is_invocable_v<Visit&, const StringView&, const StringView&, int64_t>) {
      return visit(field, value, expire_at_ms);
    } else {
      return visit(field, value);
    }
  }

  const Entry& entry_;
  const HashTable* table_;
  int64_t over_ms_;
  mutable size_t over_ = kNotCounted;
};

class HashValue {
 public:
  HashValue(Keyspace& keyspace, const HashedKey& key, Entry& entry, const CollectionLimits& limits)
      : keyspace_(keyspace), key_(key), entry_(&entry), limits_(limits) {}

  [[nodiscard]] Entry& entry() { return *entry_; }

  [[nodiscard]] size_t size() const { return HashView(*entry_).size(); }

  // Prepares for a batch. REQUIRES: set() is called once for each of its names, and for no other.
  void expect(const NameBatch& batch);
  // True if the field is new. Field and value may not lie in the hash. It goes at `expire_at_ms`.
  bool set(std::string_view field, std::string_view value, int64_t expire_at_ms = kNoExpiry);
  // False if it was not there.
  bool remove(std::string_view field);
  // The same for a new time. REQUIRES: entry().has_field_times().
  bool set_expiry(std::string_view field, int64_t expire_at_ms);

  // Removes fields whose time has come: all of a block, of a table as many as it finds for about
  // `work_max` units of Dictionary::take_due()'s work. `taken` sees the name of each before.
  // Returns how many. REQUIRES: entry().has_field_times().
  size_t take_over(int64_t now_ms, size_t work_max,
                   const std::function<void(const StringView&)>& taken);

  // Into the table form; nothing if it has it.
  void make_large(size_t reservation = 0);
  // Into a form whose fields may have times; nothing if it has one.
  void make_timed();

 private:
  bool set_packed(std::string_view field, std::string_view value, int64_t expire_at_ms);
  bool set_large(std::string_view field, std::string_view value, int64_t expire_at_ms);
  size_t take_over_packed(int64_t now_ms, const std::function<void(const StringView&)>& taken);

  Keyspace& keyspace_;
  const HashedKey& key_;
  Entry* entry_;
  const CollectionLimits& limits_;
  bool are_names_new_ = false;  // so the block need not be searched
};

// --- templates ----------------------------------------------------------------------------------

template <class Visit>
void HashView::for_each_in_block(Visit&& visit) const {
  const PackedView view(entry_.block());
  const bool is_timed = entry_.has_field_times();
  size_t offset = view.begin();
  while (offset < view.end()) {
    const packed::Decoded field = view.decoded(offset);
    const packed::Decoded value = view.decoded(offset + field.size);
    offset += field.size + value.size;
    int64_t expire_at_ms = kNoExpiry;
    if (is_timed) {
      const packed::Decoded time = view.decoded(offset);
      expire_at_ms = time_of(time.value);
      offset += time.size;
      if (is_over(expire_at_ms)) continue;
    }
    if (!call(visit, field.value, value.value, expire_at_ms)) return;
  }
}

template <class Visit>
void HashView::for_each(Visit&& visit) const {
  if (table_ == nullptr) return for_each_in_block(visit);
  table_->for_each([this, &visit](const HashTable::Item& item) {
    const int64_t expire_at_ms = item.expire_at_ms();
    if (is_over(expire_at_ms)) return true;
    return call(visit, StringView{.bytes = item.member()}, StringView{.bytes = item.value()},
                expire_at_ms);
  });
}

template <class Visit>
uint64_t HashView::scan(uint64_t cursor, size_t count, Visit&& visit) const {
  if (table_ != nullptr) {
    return table_->scan(cursor, count, [this, &visit](const HashTable::Item& item) {
      const int64_t expire_at_ms = item.expire_at_ms();
      if (is_over(expire_at_ms)) return;
      call(visit, StringView{.bytes = item.member()}, StringView{.bytes = item.value()},
           expire_at_ms);
    });
  }
  for_each_in_block(
      [&visit](const StringView& field, const StringView& value, int64_t expire_at_ms) {
        call(visit, field, value, expire_at_ms);
        return true;
      });
  return 0;
}

}  // namespace quoris::store
