// MemberTable: the members of a large set, hash or sorted set in a dictionary, an allocation each.
//
// Layout of an item:   [score 8] lengths, member, [value]
//   lengths: one byte per part (the member; for a hash the value too). If one of them does not fit
//   into a byte, all of those bytes are 0xFF and as many uint32 follow.
//   A field of a hash that expires has its time (8 bytes) behind its lengths: these are wide then,
//   and the second 0xFF is 0xFE. So others pay nothing for it.
// So a member of 20 bytes is a 32-byte allocation, a field of 16 with a value of 32 is 64 bytes.
//
// Invariants: a member stands once, as the bytes that the client sent (an integer is its text). An
// item is valid until its member is changed or erased. Walks are in the order of the hash, and a
// cursor keeps Dictionary's guarantee: what is there from the first call to the last is visited.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <limits>
#include <memory>
#include <new>
#include <string_view>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/hash.h"
#include "store/collections/hash/field_times.h"
#include "store/keyspace/dictionary.h"
#include "store/keyspace/due_time.h"
#include "store/keyspace/relocate.h"
#include "store/keyspace/size_class.h"
#include "store/large_value.h"

namespace quoris::store {

enum class Payload : uint8_t {
  none,   // sets
  value,  // hashes
  score,  // sorted sets
};

template <Payload kPayload>
class MemberItem {
 public:
  MemberItem(const MemberItem&) = delete;
  MemberItem& operator=(const MemberItem&) = delete;

  [[nodiscard]] std::string_view member() const noexcept { return {at(parts_offset()), length(0)}; }

  [[nodiscard]] std::string_view value() const noexcept requires(kPayload == Payload::value) {
    return {at(parts_offset() + length(0)), length(1)};
  }

  [[nodiscard]] double score() const noexcept requires(kPayload == Payload::score) {
    double score = 0;
    std::memcpy(&score, at(0), sizeof score);
    return score;
  }

  void set_score(double score) noexcept requires(kPayload == Payload::score) {
    std::memcpy(bytes(), &score, sizeof score);
  }

  // When the field goes; kNoExpiry: it stays.
  [[nodiscard]] int64_t expire_at_ms() const noexcept {
    if (form() != Form::timed) [[likely]]
      return kNoExpiry;
    int64_t at_ms = 0;
    std::memcpy(&at_ms, at(parts_offset() - sizeof at_ms), sizeof at_ms);
    return at_ms;
  }

  // Bytes that the allocation takes.
  [[nodiscard]] size_t memory() const noexcept { return size_class(used()); }

  [[nodiscard]] static MemberItem* make(std::string_view member, std::string_view value,
                                        int64_t expire_at_ms = kNoExpiry) {
    const Form form = form_for(member.size(), value.size(), expire_at_ms);
    const size_t size = offset_of_parts(form) + member.size() + value.size();
    void* memory = ::operator new(size_class(size), std::nothrow);
    QUORIS_ASSERT(memory != nullptr);
    auto* item = new (memory) MemberItem();
    item->write(form, member, value);
    if (form == Form::timed) item->set_expiry(expire_at_ms);
    return item;
  }

  // True if a value of this length takes the place of the present one without a new allocation.
  [[nodiscard]] bool fits(std::string_view value, int64_t expire_at_ms) const noexcept {
    const bool keeps_form = form() == Form::timed && value.size() >= kUncopiedValueMin;
    const Form wanted = keeps_form ? Form::timed : form_for(length(0), value.size(), expire_at_ms);
    return wanted == form() &&
           size_class(offset_of_parts(wanted) + length(0) + value.size()) == memory();
  }

  // REQUIRES: fits(value, expire_at_ms). `value` may lie in the present one.
  void set_value(std::string_view value, int64_t expire_at_ms) noexcept
      requires(kPayload == Payload::value) {
    char* const to = bytes() + parts_offset() + length(0);
    if (to != value.data()) std::memmove(to, value.data(), value.size());
    set_length(1, value.size());
    if (form() == Form::timed) set_expiry(expire_at_ms);
  }

  static void free(MemberItem* item) noexcept {
    [[maybe_unused]] const size_t size = item->memory();
#ifdef __cpp_sized_deallocation
    ::operator delete(item, size);
#else
    ::operator delete(item);
#endif
  }

 private:
  static constexpr size_t kParts = kPayload == Payload::value ? 2 : 1;
  static constexpr size_t kLengthsOffset = kPayload == Payload::score ? sizeof(double) : 0;
  static constexpr uint8_t kWideMark = 0xFF;
  static constexpr uint8_t kTimedMark = 0xFE;
  // A value of this size keeps the room for a time when it loses its time, so it is not copied.
  static constexpr size_t kUncopiedValueMin = 1024;

  // How lengths are written, and whether a time follows.
  enum class Form : uint8_t { narrow, wide, timed };

  MemberItem() = default;

  [[nodiscard]] static Form form_for(size_t member, size_t value, int64_t expire_at_ms) noexcept {
    if (expire_at_ms != kNoExpiry) return Form::timed;
    return member >= kWideMark || value >= kWideMark ? Form::wide : Form::narrow;
  }

  [[nodiscard]] static size_t offset_of_parts(Form form) noexcept {
    constexpr size_t kNarrow = kLengthsOffset + kParts;
    if (form == Form::narrow) return kNarrow;
    return kNarrow + kParts * sizeof(uint32_t) + (form == Form::timed ? sizeof(int64_t) : 0);
  }

  [[nodiscard]] char* bytes() noexcept { return reinterpret_cast<char*>(this); }

  [[nodiscard]] const char* at(size_t offset) const noexcept {
    return reinterpret_cast<const char*>(this) + offset;
  }

  [[nodiscard]] bool wide() const noexcept {
    return static_cast<uint8_t>(*at(kLengthsOffset)) == kWideMark;
  }

  [[nodiscard]] Form form() const noexcept {
    if (!wide()) return Form::narrow;
    if constexpr (kPayload == Payload::value) {
      if (static_cast<uint8_t>(*at(kLengthsOffset + 1)) == kTimedMark) return Form::timed;
    }
    return Form::wide;
  }

  [[nodiscard]] size_t parts_offset() const noexcept { return offset_of_parts(form()); }

  void set_expiry(int64_t expire_at_ms) noexcept {
    std::memcpy(bytes() + offset_of_parts(Form::timed) - sizeof expire_at_ms, &expire_at_ms,
                sizeof expire_at_ms);
  }

  [[nodiscard]] size_t length(size_t part) const noexcept {
    if (!wide()) return static_cast<uint8_t>(*at(kLengthsOffset + part));
    uint32_t length = 0;
    std::memcpy(&length, at(kLengthsOffset + kParts + part * sizeof length), sizeof length);
    return length;
  }

  void set_length(size_t part, size_t length) noexcept {
    if (!wide()) {
      bytes()[kLengthsOffset + part] = static_cast<char>(length);
      return;
    }
    const auto wide_length = static_cast<uint32_t>(length);
    std::memcpy(bytes() + kLengthsOffset + kParts + part * sizeof wide_length, &wide_length,
                sizeof wide_length);
  }

  [[nodiscard]] size_t used() const noexcept {
    size_t size = parts_offset();
    for (size_t part = 0; part < kParts; ++part) size += length(part);
    return size;
  }

  void write(Form form, std::string_view member, std::string_view value) noexcept {
    std::memset(bytes(), 0, kLengthsOffset);
    std::memset(bytes() + kLengthsOffset, form == Form::narrow ? 0 : kWideMark, kParts);
    if (form == Form::timed) bytes()[kLengthsOffset + 1] = static_cast<char>(kTimedMark);
    set_length(0, member.size());
    if constexpr (kParts == 2) set_length(1, value.size());
    char* out = bytes() + offset_of_parts(form);
    if (!member.empty()) std::memcpy(out, member.data(), member.size());
    if (!value.empty()) std::memcpy(out + member.size(), value.data(), value.size());
  }
};

template <Payload kPayload>
class MemberTable final : public LargeValue {
 public:
  using Item = MemberItem<kPayload>;

  explicit MemberTable(HashSecret secret) : dictionary_(kTraits, secret.seed), secret_(secret) {}

  ~MemberTable() override { free_some(std::numeric_limits<size_t>::max()); }

  [[nodiscard]] size_t size() const override { return dictionary_.size(); }

  [[nodiscard]] size_t memory() const override {
    return size_class(sizeof *this) + item_memory_ + dictionary_.memory();
  }

  size_t free_some(size_t count_max) override {
    return dictionary_.take_some(count_max, [](void* item) { Item::free(as_item(item)); });
  }

  [[nodiscard]] std::unique_ptr<LargeValue> clone(Breath& breath) const override {
    auto copy = std::make_unique<MemberTable>(secret_);
    copy->reserve(size());
    for_each([&](const Item& item) {
      breath.work();
      const std::string_view member = item.member();
      if constexpr (kPayload == Payload::value) {
        copy->insert(member, copy->hash_of(member), item.value(), item.expire_at_ms());
      } else {
        Item& added = copy->insert(member, copy->hash_of(member));
        if constexpr (kPayload == Payload::score) added.set_score(item.score());
      }
      return true;
    });
    return copy;
  }

  Relocated relocate_some(uint64_t cursor, size_t count, Relocator& relocator) override {
    return relocate_items(cursor, count, relocator, [](const Item& /*from*/, Item& /*to*/) {});
  }

  // An owner that keeps pointers to the items calls this instead, and updates them in `on_move`.
  template <class OnMove>
  Relocated relocate_items(uint64_t cursor, size_t count, Relocator& relocator,
                           const OnMove& on_move) {
    Relocated result;
    std::vector<Item*> items;
    result.cursor =
        dictionary_.scan(cursor, count, [&items](void* item) { items.push_back(as_item(item)); });
    for (Item* item : items) {
      relocate_allocation(item, item->memory(), relocator, result, [&](Item* copy) {
        dictionary_.replace(hash_of(item->member()), item, copy);
        on_move(*item, *copy);
      });
    }
    return result;
  }

  [[nodiscard]] HashSecret secret() const { return secret_; }

  [[nodiscard]] uint64_t hash_of(std::string_view member) const {
    return hash_bytes(member, secret_);
  }

  [[nodiscard]] uint64_t prefetch_element(std::string_view member) const override {
    const uint64_t hash = hash_of(member);
    dictionary_.prefetch_bucket(hash);
    return hash;
  }

  void prefetch_found(uint64_t hash) const override {
    dictionary_.prefetch_items(hash, item_memory_ > kCacheLine * dictionary_.size());
  }

  // Makes room for so many members at once. REQUIRES: size() is 0.
  void reserve(size_t members) { dictionary_.reserve(members); }

  [[nodiscard]] Item* find(std::string_view member, uint64_t hash) const {
    return as_item(dictionary_.find(
        hash, [member](const void* item) { return as_item(item)->member() == member; }));
  }

  // REQUIRES: it is not there. The score is 0. Only fields of a hash may have an expiry.
  Item& insert(std::string_view member, uint64_t hash, std::string_view value = {},
               int64_t expire_at_ms = kNoExpiry) {
    Item* item = Item::make(member, value, expire_at_ms);
    item_memory_ += item->memory();
    times_.add(expire_at_ms);
    dictionary_.insert(hash, item, due_unit(expire_at_ms));
    return *item;
  }

  // REQUIRES: `item` is there. Views into it are void. `value` may lie in the present one.
  void set_value(Item& item, uint64_t hash, std::string_view value,
                 int64_t expire_at_ms = kNoExpiry) requires(kPayload == Payload::value) {
    Item* by = &item;
    times_.remove(item.expire_at_ms());
    times_.add(expire_at_ms);
    if (item.fits(value, expire_at_ms)) {
      item.set_value(value, expire_at_ms);
    } else {
      by = Item::make(item.member(), value, expire_at_ms);
      item_memory_ += by->memory() - item.memory();
      dictionary_.replace(hash, &item, by);
      Item::free(&item);
    }
    if (expire_at_ms != kNoExpiry) dictionary_.lower_due(hash, by, due_unit(expire_at_ms));
  }

  void erase(Item& item, uint64_t hash) {
    item_memory_ -= item.memory();
    if constexpr (kPayload == Payload::value) times_.remove(item.expire_at_ms());
    dictionary_.erase(hash, &item);
    Item::free(&item);
  }

  void erase(Item& item) { erase(item, hash_of(item.member())); }

  // --- fields that expire -----------------------------------------------------------------------
  // No field is due before; in the dictionary's units.
  [[nodiscard]] uint32_t earliest_due() const { return dictionary_.earliest_due(); }

  // How many fields are past their time.
  [[nodiscard]] size_t count_over(int64_t over_ms) const {
    const auto known = times_.over_at(over_ms);
    return known ? *known : count_anew(over_ms);
  }

  // True if all fields are, or there is none.
  [[nodiscard]] bool is_all_over(int64_t over_ms) const {
    if (times_.timed() < size()) return false;
    if (const auto known = times_.is_all_over(over_ms)) return *known;
    int64_t lasting_ms = over_ms;
    for_each([&](const Item& item) {
      lasting_ms = std::max(lasting_ms, item.expire_at_ms());
      return lasting_ms == over_ms;
    });
    const bool is_any_left = lasting_ms > over_ms;
    if (is_any_left) times_.set_lasting(lasting_ms);
    if (!is_any_left) times_.set_all_over(over_ms);
    return !is_any_left;
  }

  // Takes out fields whose time has come, for about `work_max` units of Dictionary::take_due()'s
  // work; `taken(item)` sees each before it goes. Returns how many. Those of the last kDueUnitMs
  // may stay.
  template <class Taken>
  size_t take_over(int64_t now_ms, size_t work_max, Taken&& taken) {
    if (now_ms < kVersionEpochMs) return 0;
    const size_t size_before = size();
    dictionary_.take_due(now_unit(now_ms), work_max, [&](void* at) {
      Item& item = *as_item(at);
      taken(item);
      erase(item);
    });
    return size_before - size();
  }

  // `visit(const Item&)` returns false to stop; it must not change the table.
  template <class Visit>
  void for_each(Visit&& visit) const {
    dictionary_.for_each([&visit](const void* item) { return visit(*as_item(item)); });
  }

  // One call of HSCAN and its like, by the rules of Dictionary::scan.
  template <class Visit>
  uint64_t scan(uint64_t cursor, size_t count, Visit&& visit) const {
    return dictionary_.scan(cursor, count, [&visit](const void* item) { visit(*as_item(item)); });
  }

  // Each as likely as any other; null if empty.
  [[nodiscard]] Item* random(Rng& rng) const { return as_item(dictionary_.random(rng)); }

 private:
  // count_over() by a walk over what is marked.
  size_t count_anew(int64_t over_ms) const {
    const uint32_t unit = over_ms < kVersionEpochMs ? 0 : now_unit(over_ms) + 1;
    size_t over = 0;
    // What is not marked for this unit goes behind it.
    int64_t next_ms = kVersionEpochMs + unit * kDueUnitMs + 1;
    dictionary_.for_each_due(unit, [&](const void* at) {
      const int64_t at_ms = as_item(at)->expire_at_ms();
      if (at_ms == kNoExpiry) return true;
      if (at_ms <= over_ms) {
        ++over;
      } else {
        next_ms = std::min(next_ms, at_ms);
      }
      return true;
    });
    times_.set_counted(over_ms, over, next_ms);
    return over;
  }

  [[nodiscard]] static Item* as_item(void* item) { return static_cast<Item*>(item); }

  [[nodiscard]] static const Item* as_item(const void* item) {
    return static_cast<const Item*>(item);
  }

  static uint64_t hash_of_item(const void* item, uint64_t seed) {
    return hash_bytes(as_item(item)->member(), HashSecret{.seed = seed});
  }

  static uint32_t due_of_item(const void* item) { return due_unit(as_item(item)->expire_at_ms()); }

  static constexpr ItemTraits kTraits = {.hash = &hash_of_item, .due = &due_of_item, .head = 32};

  Dictionary dictionary_;
  HashSecret secret_;
  size_t item_memory_ = 0;
  mutable FieldTimes times_;  // what a look has found is remembered
};

using SetTable = MemberTable<Payload::none>;
using HashTable = MemberTable<Payload::value>;
using ScoreTable = MemberTable<Payload::score>;

}  // namespace quoris::store
