#include "store/collections/hash/hash_value.h"

#include <algorithm>
#include <array>
#include <span>
#include <type_traits>

#include "base/assert.h"
#include "base/text.h"
#include "store/keyspace/due_time.h"

namespace quoris::store {

namespace {

const HashTable* hash_table_of(const Entry& entry) {
  return entry.is_large() ? static_cast<const HashTable*>(&entry.large()) : nullptr;
}

size_t packed_fields_max(const CollectionLimits& limits, size_t elements_per_field) {
  return std::min(limits.hash_max_packed_fields, kPackedElementsMax / elements_per_field);
}

}  // namespace

uint32_t earliest_field_due(const Entry& entry) {
  if (const HashTable* table = hash_table_of(entry)) return table->earliest_due();
  uint32_t earliest = Dictionary::kNeverDue;
  HashView(entry).for_each([&earliest](const StringView&, const StringView&, int64_t at_ms) {
    earliest = std::min(earliest, due_unit(at_ms));
    return true;
  });
  return earliest;
}

HashView::HashView(const Entry& entry, int64_t over_ms)
    : entry_(entry), table_(hash_table_of(entry)), over_ms_(over_ms) {
  QUORIS_ASSERT(entry.type() == Type::hash);
}

size_t HashView::size() const {
  if (!entry_.has_field_times()) [[likely]]
    return table_ != nullptr ? table_->size() : PackedView(entry_.block()).count() / 2;
  const size_t all = table_ != nullptr ? table_->size() : PackedView(entry_.block()).count() / 3;
  return all - count_over();
}

size_t HashView::count_over() const {
  if (!entry_.has_field_times() || over_ms_ == kNothingOver) [[likely]]
    return 0;
  if (over_ != kNotCounted) return over_;
  over_ = 0;
  if (table_ != nullptr) {
    over_ = table_->count_over(over_ms_);
  } else {
    const PackedView view(entry_.block());
    for (size_t at = view.begin(); at < view.end();) {
      at = view.next(view.next(at));
      const packed::Decoded time = view.decoded(at);
      over_ += is_over(time_of(time.value)) ? 1 : 0;
      at += time.size;
    }
  }
  return over_;
}

bool HashView::is_empty() const {
  if (table_ != nullptr) return table_->is_all_over(over_ms_);
  bool is_empty = true;
  for_each([&is_empty](const StringView&, const StringView&) {
    is_empty = false;
    return false;
  });
  return is_empty;
}

std::optional<StringView> HashView::find(std::string_view field) const {
  if (entry_.has_field_times()) [[unlikely]] {
    const auto found = find_timed(field);
    return found ? std::optional(found->value) : std::nullopt;
  }
  if (table_ != nullptr) {
    const HashTable::Item* item = table_->find(field, table_->hash_of(field));
    if (item == nullptr) return std::nullopt;
    return StringView{.bytes = item->value()};
  }
  const PackedView view(entry_.block());
  const size_t at = view.find(packed::Wanted(packed::best_element(field)), 2);
  if (at == PackedView::kNone) return std::nullopt;
  return view.at(view.next(at));
}

std::optional<HashView::Timed> HashView::find_timed(std::string_view field) const {
  Timed found;
  if (table_ != nullptr) {
    const HashTable::Item* item = table_->find(field, table_->hash_of(field));
    if (item == nullptr) return std::nullopt;
    found = {.value = {.bytes = item->value()}, .expire_at_ms = item->expire_at_ms()};
  } else {
    const PackedView view(entry_.block());
    const size_t step = elements_of_field(entry_.encoding());
    const size_t at = view.find(packed::Wanted(packed::best_element(field)), step);
    if (at == PackedView::kNone) return std::nullopt;
    const size_t value = view.next(at);
    found.value = view.at(value);
    if (entry_.has_field_times()) found.expire_at_ms = time_of(view.at(view.next(value)));
  }
  return is_over(found.expire_at_ms) ? std::nullopt : std::optional(found);
}

HashView::Pair HashView::random(Rng& rng) const {
  // A table is walked only where so few are shown that none of these is.
  constexpr unsigned kDrawsMax = 100;
  for (unsigned draw = 0; table_ != nullptr && draw < kDrawsMax; ++draw) {
    const HashTable::Item* item = table_->random(rng);
    QUORIS_ASSERT(item != nullptr);
    if (is_over(item->expire_at_ms())) continue;
    return {.field = {.bytes = item->member()}, .value = {.bytes = item->value()}};
  }
  const size_t fields = size();
  QUORIS_ASSERT(fields > 0);
  if (count_over() > 0) [[unlikely]] {
    Pair found;
    size_t left = rng.below(fields);
    for_each([&](const StringView& field, const StringView& value) {
      found = {.field = field, .value = value};
      return left-- > 0;
    });
    return found;
  }
  const PackedView view(entry_.block());
  const size_t at = view.offset_of(rng.below(fields) * elements_of_field(entry_.encoding()));
  return {.field = view.at(at), .value = view.at(view.next(at))};
}

// --- change --------------------------------------------------------------------------------------

void HashValue::expect(const NameBatch& batch) {
  if (batch.distinct == 0 || entry_->is_large()) return;
  const size_t most = packed_fields_max(limits_, elements_of_field(entry_->encoding()));
  if (batch.distinct > std::max(most, size())) return make_large(batch.reservation);
  are_names_new_ = batch.has_no_repeats && size() == 0;
}

bool HashValue::set(std::string_view field, std::string_view value, int64_t expire_at_ms) {
  const size_t longest = std::max(field.size(), value.size());
  if (!entry_->is_large() && longest > limits_.hash_max_packed_bytes) make_large();
  if (expire_at_ms != kNoExpiry) make_timed();
  const bool is_new = entry_->is_large() ? set_large(field, value, expire_at_ms)
                                         : set_packed(field, value, expire_at_ms);
  if (expire_at_ms != kNoExpiry) keyspace_.lower_due(key_, *entry_, due_unit(expire_at_ms));
  return is_new;
}

bool HashValue::set_packed(std::string_view field, std::string_view value, int64_t expire_at_ms) {
  // Compiled for each number of elements: most hashes have no times, and are not to pay for them.
  const auto set = [&](auto elements_of_one) {
    constexpr size_t kStep = elements_of_one;
    const PackedView view(entry_->block());
    const std::array elements = {packed::best_element(field), packed::best_element(value),
                                 time_element(expire_at_ms)};
    const size_t at =
        are_names_new_ ? PackedView::kNone : view.find(packed::Wanted(elements[0]), kStep);
    const bool is_new = at == PackedView::kNone;
    // What takes the place of what: all of a new field, or what stands behind the name.
    const auto written = std::span(elements).first(kStep).subspan(is_new ? 0 : 1);
    const size_t from = is_new ? view.end() : view.next(at);
    size_t gone = 0;
    for (size_t i = 1; i < kStep && !is_new; ++i) gone = view.next(from + gone) - from;
    size_t added = 0;
    for (const StringView& element : written) added += packed::encoded_size(element);
    const size_t fields_max = packed_fields_max(limits_, kStep);
    const size_t fields = view.count() / kStep + (is_new ? 1 : 0);
    if (fields > fields_max || view.end() - gone + added > kPackedBytesMax) {
      make_large();
      return set_large(field, value, expire_at_ms);
    }
    if (is_new) {
      entry_ = &packed::insert(keyspace_, key_, *entry_, from, written);
      return true;
    }
    entry_ = &packed::replace(keyspace_, key_, *entry_, from, written[0]);
    if constexpr (kStep == 3) {
      const size_t time = PackedView(entry_->block()).next(from);
      entry_ = &packed::replace(keyspace_, key_, *entry_, time, written[1]);
    }
    return false;
  };
  if (entry_->has_field_times()) [[unlikely]]
    return set(std::integral_constant<size_t, 3>());
  return set(std::integral_constant<size_t, 2>());
}

bool HashValue::set_large(std::string_view field, std::string_view value, int64_t expire_at_ms) {
  auto& table = static_cast<HashTable&>(entry_->large());
  const size_t memory = table.memory();
  const uint64_t hash = table.hash_of(field);
  HashTable::Item* item = table.find(field, hash);
  if (item == nullptr) {
    table.insert(field, hash, value, expire_at_ms);
  } else {
    table.set_value(*item, hash, value, expire_at_ms);
  }
  keyspace_.note_large_change(*entry_, table, memory);
  return item == nullptr;
}

bool HashValue::remove(std::string_view field) {
  if (!entry_->is_large()) {
    const PackedView view(entry_->block());
    const size_t step = elements_of_field(entry_->encoding());
    const size_t at = view.find(packed::Wanted(packed::best_element(field)), step);
    if (at == PackedView::kNone) return false;
    entry_ = &packed::erase(keyspace_, key_, *entry_, at, step);
    return true;
  }
  auto& table = static_cast<HashTable&>(entry_->large());
  const uint64_t hash = table.hash_of(field);
  HashTable::Item* item = table.find(field, hash);
  if (item == nullptr) return false;
  const size_t memory = table.memory();
  table.erase(*item, hash);
  keyspace_.note_large_change(*entry_, table, memory);
  return true;
}

// --- times ---------------------------------------------------------------------------------------

bool HashValue::set_expiry(std::string_view field, int64_t expire_at_ms) {
  QUORIS_ASSERT(entry_->has_field_times());
  if (entry_->is_large()) {
    auto& table = static_cast<HashTable&>(entry_->large());
    const uint64_t hash = table.hash_of(field);
    HashTable::Item* item = table.find(field, hash);
    if (item == nullptr) return false;
    const size_t memory = table.memory();
    table.set_value(*item, hash, item->value(), expire_at_ms);
    keyspace_.note_large_change(*entry_, table, memory);
  } else {
    const PackedView view(entry_->block());
    const size_t at = view.find(packed::Wanted(packed::best_element(field)), 3);
    if (at == PackedView::kNone) return false;
    const size_t time = view.next(view.next(at));
    entry_ = &packed::replace(keyspace_, key_, *entry_, time, time_element(expire_at_ms));
  }
  if (expire_at_ms != kNoExpiry) keyspace_.lower_due(key_, *entry_, due_unit(expire_at_ms));
  return true;
}

size_t HashValue::take_over(int64_t now_ms, size_t work_max,
                            const std::function<void(const StringView&)>& taken) {
  QUORIS_ASSERT(entry_->has_field_times());
  if (!entry_->is_large()) return take_over_packed(now_ms, taken);
  auto& table = static_cast<HashTable&>(entry_->large());
  const size_t memory = table.memory();
  const size_t count = table.take_over(
      now_ms, work_max, [&taken](const HashTable::Item& item) { taken({.bytes = item.member()}); });
  keyspace_.note_large_change(*entry_, table, memory);
  return count;
}

// All at once: a block has few.
size_t HashValue::take_over_packed(int64_t now_ms,
                                   const std::function<void(const StringView&)>& taken) {
  size_t count = 0;
  size_t offset = PackedView(entry_->block()).begin();
  while (offset < entry_->block().size()) {
    const PackedView view(entry_->block());
    const size_t time = view.next(view.next(offset));
    const int64_t expire_at_ms = time_of(view.at(time));
    if (expire_at_ms == kNoExpiry || expire_at_ms > now_ms) {
      offset = view.next(time);
      continue;
    }
    taken(view.at(offset));
    entry_ = &packed::erase(keyspace_, key_, *entry_, offset, 3);
    ++count;
  }
  return count;
}

// --- forms ---------------------------------------------------------------------------------------

void HashValue::make_large(size_t reservation) {
  if (entry_->is_large()) return;
  auto table = std::make_unique<HashTable>(keyspace_.secret());
  table->reserve(reservation);
  char field_digits[kInt64TextMax + 1];
  char value_digits[kInt64TextMax + 1];
  HashView(*entry_).for_each([&](const StringView& field, const StringView& value, int64_t at_ms) {
    const std::string_view name = field.text(field_digits);
    table->insert(name, table->hash_of(name), value.text(value_digits), at_ms);
    return true;
  });
  const bool is_timed = entry_->has_field_times();
  entry_ = &keyspace_.grow_large(key_, *entry_, std::move(table),
                                 is_timed ? Encoding::timed_large : Encoding::large);
}

void HashValue::make_timed() {
  if (entry_->has_field_times()) return;
  if (!entry_->is_large()) {
    const PackedView view(entry_->block());
    const size_t elements = view.count() / 2 * 3;
    const size_t bytes =
        view.end() + view.count() / 2 * packed::encoded_size(time_element(kNoExpiry));
    if (elements <= kPackedElementsMax && bytes <= kPackedBytesMax) {
      std::string run;
      run.reserve(bytes);
      HashView(*entry_).for_each([&run](const StringView& field, const StringView& value) {
        packed::append(run, field);
        packed::append(run, value);
        packed::append(run, time_element(kNoExpiry));
        return true;
      });
      const std::string block = packed::block_of(run, elements);
      entry_ = &keyspace_.replace_block(key_, *entry_, Encoding::timed_packed, block);
      return;
    }
    make_large();
  }
  Keyspace::begin_field_times(*entry_);
}

}  // namespace quoris::store
