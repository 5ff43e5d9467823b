#include "types/json/document/container.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quoris::types::json {

namespace {

// A new leaf has at most this size, and a larger array or object becomes a container. Larger: less
// memory. Smaller: faster lookups and edits.
constexpr size_t kLeafItems = 128;
constexpr size_t kLeafBytes = 4096 - sizeof(Block);
// A leaf is divided only well beyond that size, and merged or packed again only well below it.
constexpr size_t kLeafItemsMax = kLeafItems + kLeafItems / 4;
constexpr size_t kLeafBytesMax = kLeafBytes + kLeafBytes / 4;
constexpr size_t kMergedItemsMax = kLeafItems * 3 / 4;
constexpr size_t kMergedBytesMax = kLeafBytes * 3 / 4;
// A smaller object is searched from its start.
constexpr size_t kIndexedMembersMin = 2 * kLeafItems;

// Appends the part of `bytes` that lies in a range, and moves the range behind the bytes.
void append_range(std::string& out, std::string_view bytes, size_t& offset, size_t& length) {
  const std::string_view part = bytes.substr(std::min(offset, bytes.size()), length);
  out.append(part);
  offset -= std::min(offset, bytes.size());
  length -= part.size();
}

}  // namespace

Shared<Container> Container::create(Kind kind, std::string_view run, Breath& breath) {
  Shared<Container> container(new Container(kind));
  container->insert(0, run, breath);
  container->slots_.shrink_to_fit();
  container->update_index(breath);
  return container;
}

void Container::destroy(Container* container) { delete container; }

Shared<Container> Container::copy() const {
  Shared<Container> other(new Container(kind_));
  other->known_firsts_ = known_firsts_;
  other->totals_ = totals_;
  other->slots_ = slots_;
  if (index_) other->index_ = std::make_unique<NameIndex>(*index_);
  return other;
}

Container& Container::own(Shared<Container>& container) {
  if (!container.is_unique()) container = container->copy();
  return *container;
}

Shared<Container> Container::clone(Breath& breath) const {
  Shared<Container> other = copy();
  for (size_t i = 0; i < slots_.size(); ++i) {
    Slot& slot = other->slots_[i];
    other->uncount(slot);
    if (slot.block) Block::assign(slot.block, slots_[i].run());
    if (slot.child) slot.child = slot.child->clone(breath);
    other->count(slot);
    breath.work(1 + slot.run().size() / Breath::kBytesOfUnit);
  }
  return other;
}

size_t Container::packed_size() const {
  return packed::header_size(kind_, totals_.bytes) + totals_.bytes;
}

size_t Container::memory() const {
  size_t bytes = store::size_class(sizeof(*this)) + totals_.memory;
  if (slots_.capacity() > 0) bytes += store::size_class(slots_.capacity() * sizeof(Slot));
  return index_ ? bytes + index_->memory() : bytes;
}

void Container::uncount(const Slot& slot) {
  totals_.items -= slot.count;
  totals_.bytes -= slot.bytes;
  totals_.slots -= 1 + (slot.child ? slot.child->all_slots() : 0);
  totals_.memory -= slot.block ? slot.block->memory() : 0;
  totals_.memory -= slot.child ? slot.child->memory() : 0;
}

void Container::count(Slot& slot) {
  slot.bytes =
      static_cast<uint32_t>(slot.run().size() + (slot.child ? slot.child->packed_size() : 0));
  totals_.items += slot.count;
  totals_.bytes += slot.bytes;
  totals_.slots += 1 + (slot.child ? slot.child->all_slots() : 0);
  totals_.memory += slot.block ? slot.block->memory() : 0;
  totals_.memory += slot.child ? slot.child->memory() : 0;
}

// The sums are brought up to date only as far as they are needed. So edits from the end towards the
// start, and edits at both ends, take constant time however many slots there are.
size_t Container::first_of(size_t slot) const {
  if (slot + 1 == slots_.size()) return size() - slots_[slot].count;
  for (; known_firsts_ <= slot; ++known_firsts_) {
    const size_t i = known_firsts_;
    slots_[i].first = i == 0 ? 0 : slots_[i - 1].first + slots_[i - 1].count;
  }
  return slots_[slot].first;
}

Container::Place Container::locate(size_t index) const {
  size_t slot = slots_.size() - 1;
  if (index < first_of(slot)) {
    slot = std::min<size_t>(slot, std::max(known_firsts_, 1U)) - 1;
    if (index < first_of(slot)) {
      const auto known = slots().first(slot);
      const auto behind = std::ranges::upper_bound(known, index, {}, &Slot::first);
      slot = static_cast<size_t>(behind - known.begin()) - 1;
    }
    while (index >= first_of(slot) + slots_[slot].count) ++slot;
  }
  return {.slot = slot, .skipped = index - first_of(slot)};
}

std::optional<Item> Container::find_in(size_t slot, std::string_view name) const {
  const Slot& searched = slots_[slot];
  std::optional<Item> item;
  if (!searched.child) {
    item = find_member(searched.run(), 0, name);
  } else if (searched.child_name() == name) {
    item = Item{.name = searched.child_name(), .value = Value(*searched.child)};
  }
  if (item) item->index += static_cast<uint32_t>(first_of(slot));
  return item;
}

std::optional<Item> Container::find(std::string_view name) const {
  std::optional<Item> item;
  if (index_) {
    index_->find(name, [&](size_t slot) {
      item = find_in(slot, name);
      return item.has_value();
    });
    return item;
  }
  for (size_t slot = 0; slot < slots_.size() && !item; ++slot) item = find_in(slot, name);
  return item;
}

void Container::pack(std::string& out, size_t offset, size_t length) const {
  char header[packed::kNumberMax];
  append_range(out, {header, packed::put_header(header, kind_, totals_.bytes)}, offset, length);
  for (const Slot& slot : slots_) {
    if (length == 0) return;
    if (offset >= slot.bytes) {
      offset -= slot.bytes;
      continue;
    }
    append_range(out, slot.run(), offset, length);
    if (!slot.child) continue;
    const size_t before = out.size();
    slot.child->pack(out, std::exchange(offset, 0), length);
    length -= out.size() - before;
  }
}

void Container::edit(size_t index, Position rest, const Edit& edit, Breath& breath) {
  const Place place = locate(index);
  Slot& slot = slots_[place.slot];
  std::string run;
  if (!slot.child) {
    const char* const item = packed::skip_items(slot.run().data(), place.skipped, kind_);
    const char* const value = packed::value_of_item(item, kind_);
    if (edit.operation == Operation::replace && slot.block.is_unique()) {
      // Most changes of a number keep its size.
      const std::string_view old = Value(value).descend(rest).value_or(Value()).bytes();
      if (old.size() == edit.bytes.size()) return slot.block->overwrite(old.data(), edit.bytes);
    }
    if (rest.empty() && extend_string(slot, value, edit)) return;
    edit_packed(slot.run(), value, rest, edit, run);
  } else if (rest.empty() && edit.operation == Operation::replace) {
    run.append(slot.run()).append(edit.bytes);
  } else {
    uncount(slot);
    Container& child = own(slot.child);
    if (rest.empty()) {
      child.splice(edit, breath);
    } else {
      child.edit(rest.front(), rest.subspan(1), edit, breath);
    }
    count(slot);
    if (slot.bytes > kMergedBytesMax && child.size() > 0) return;
    run.append(slot.run());
    child.pack(run, 0, std::string::npos);
  }
  rewrite(place.slot, run, slot.count, breath);
  update_index(breath);
}

// Size classes grow geometrically, so appending to a long string takes amortized constant time.
bool Container::extend_string(Slot& leaf, const char* value, const Edit& edit) {
  if (edit.operation != Operation::splice_string || leaf.count > 1 || !leaf.block.is_unique()) {
    return false;
  }
  const std::string_view text = packed::body_of(value);
  char buffer[packed::kNumberMax];
  const std::string_view header(
      buffer, packed::put_header(buffer, Kind::string, text.size() + edit.bytes.size()));
  Block& block = *leaf.block;
  if (edit.index != text.size() || value + header.size() != text.data() ||
      Block::memory_for(block.size + edit.bytes.size()) != block.memory()) {
    return false;
  }
  uncount(leaf);
  block.size += static_cast<uint32_t>(edit.bytes.size());
  block.overwrite(value, header);
  block.overwrite(text.data() + text.size(), edit.bytes);
  count(leaf);
  return true;
}

void Container::splice(const Edit& edit, Breath& breath) {
  if (edit.removed > 0) erase(edit.index, edit.removed);
  insert(edit.index, edit.bytes, breath);
  if (slots_.size() < slots_.capacity() / 4) slots_.shrink_to_fit();
  update_index(breath);
}

template <class Visit>
void Container::for_each_name(std::string_view run, const Visit& visit) const {
  const char* const end = run.data() + run.size();
  for (const char* at = run.data(); at != end;) {
    visit(packed::body_of(at));
    at = packed::skip(at);
    if (at != end) at = packed::skip(at);  // a child's block ends behind the name
  }
}

void Container::erase(size_t index, size_t items) {
  if (index_ && index_->is_sparse(size() - items)) index_.reset();
  const Place place = locate(index);
  size_t skipped = place.skipped;
  size_t first_emptied = slots_.size();
  size_t emptied = 0;
  for (size_t i = place.slot; items > 0; ++i, skipped = 0) {
    Slot& slot = slots_[i];
    const size_t erased = std::min(items, slot.count - skipped);
    items -= erased;
    const std::string_view run = slot.run();
    std::string_view gone = run;
    if (erased < slot.count) {
      const char* const first = packed::skip_items(run.data(), skipped, kind_);
      gone = {first, packed::skip_items(first, erased, kind_)};
    }
    if (index_) for_each_name(gone, [&](std::string_view name) { index_->remove(name, slot.id); });
    if (erased == slot.count) {
      uncount(slot);
      first_emptied = std::min(first_emptied, i);
      ++emptied;
    } else {
      std::string rest(run);
      rest.erase(static_cast<size_t>(gone.data() - run.data()), gone.size());
      set_leaf(i, rest, slot.count - erased);
    }
  }
  if (emptied > 0) {
    const auto first = slots_.begin() + static_cast<ptrdiff_t>(first_emptied);
    slots_.erase(first, first + static_cast<ptrdiff_t>(emptied));
    renumber(first_emptied);
  }
  merge_around(place.slot);
}

void Container::insert(size_t index, std::string_view run, Breath& breath) {
  if (run.empty()) return;
  const size_t items = packed::count_items(run, kind_);
  reserve_index(items, 1);
  Place place;  // behind the item before the new ones
  if (index > 0) {
    place = locate(index - 1);
    ++place.skipped;
  }
  if (slots_.empty() || slots_[place.slot].child || slots_[place.slot].bytes > kLeafBytesMax) {
    place = {.slot = place.slot + place.skipped, .skipped = 0};
    const auto slot = slots_.insert(slots_.begin() + static_cast<ptrdiff_t>(place.slot),
                                    Slot{.count = 0, .id = index_ ? index_->new_id() : 0});
    count(*slot);
    renumber(place.slot);
  }
  const Slot& slot = slots_[place.slot];
  if (index_) for_each_name(run, [&](std::string_view name) { index_->add(name, slot.id); });
  if (slot.count == 0) return rewrite(place.slot, run, items, breath);
  const std::string_view old = slot.run();
  const char* const at = packed::skip_items(old.data(), place.skipped, kind_);
  const auto before = static_cast<size_t>(at - old.data());
  std::string joined;
  joined.reserve(old.size() + run.size());
  joined.append(old.substr(0, before)).append(run).append(old.substr(before));
  rewrite(place.slot, joined, slot.count + items, breath);
}

void Container::set_leaf(size_t slot, std::string_view run, size_t items) {
  Slot& leaf = slots_[slot];
  if (items != leaf.count) known_firsts_ = std::min(known_firsts_, static_cast<uint32_t>(slot + 1));
  uncount(leaf);
  leaf.child = {};
  leaf.count = static_cast<uint32_t>(items);
  Block::assign(leaf.block, run);
  count(leaf);
}

void Container::rewrite(size_t slot, std::string_view run, size_t items, Breath& breath) {
  breath.work(1 + run.size() / Breath::kBytesOfUnit);
  if (items <= kLeafItemsMax && run.size() <= kLeafBytesMax) {
    set_leaf(slot, run, items);
    return merge_around(slot);
  }
  std::vector<Slot> parts;
  while (!run.empty()) parts.push_back(cut_slot(run, breath));
  reserve_index(0, parts.size());
  const uint32_t id = slots_[slot].id;
  parts.front().id = id;
  for (Slot& part : parts) {
    count(part);
    if (!index_ || &part == &parts.front()) continue;
    part.id = index_->new_id();
    for_each_name(part.run(), [&](std::string_view name) { index_->move(name, id, part.id); });
  }
  uncount(slots_[slot]);
  slots_[slot] = std::move(parts.front());
  known_firsts_ = std::min(known_firsts_, static_cast<uint32_t>(slot));
  if (parts.size() == 1) return;
  slots_.insert(slots_.begin() + static_cast<ptrdiff_t>(slot + 1),
                std::make_move_iterator(parts.begin() + 1), std::make_move_iterator(parts.end()));
  renumber(slot + 1);
  merge_with_next(slot + parts.size() - 1);
  if (slot > 0) merge_with_next(slot - 1);
}

// Takes the first items off a run. Of the sizes from half a leaf to a whole one, it chooses the one
// that fills its size class best.
Container::Slot Container::cut_slot(std::string_view& run, Breath& breath) const {
  Slot slot;
  const char* const value = packed::value_of_item(run.data(), kind_);
  // The name counts too, because each edit inside a packed value copies it.
  const auto item_bytes = static_cast<size_t>(packed::skip(value) - run.data());
  if (Value(value).has_items() && item_bytes > kLeafBytes && !packed::body_of(value).empty()) {
    if (kind_ == Kind::object) Block::assign(slot.block, {run.data(), value});
    slot.child = create(packed::kind_of(value), packed::body_of(value), breath);
    run.remove_prefix(item_bytes);
    return slot;
  }
  size_t best = 0;
  bool is_best_half_full = false;
  for (size_t bytes = 0, items = 1; bytes < run.size() && items <= kLeafItems; ++items) {
    bytes = static_cast<size_t>(packed::skip_items(run.data() + bytes, 1, kind_) - run.data());
    if (items > 1 && bytes > kLeafBytes) break;
    if (!is_best_half_full || bytes == run.size() ||
        bytes * Block::memory_for(best) >= best * Block::memory_for(bytes)) {
      best = bytes;
      slot.count = static_cast<uint32_t>(items);
      is_best_half_full = items >= kLeafItems / 2 || bytes >= kLeafBytes / 2;
    }
  }
  Block::assign(slot.block, run.substr(0, best));
  run.remove_prefix(best);
  breath.work(1 + slot.count / 8);
  return slot;
}

void Container::merge_around(size_t slot) {
  merge_with_next(slot);
  if (slot > 0) merge_with_next(slot - 1);
}

void Container::merge_with_next(size_t slot) {
  if (slot + 1 >= slots_.size()) return;
  const Slot& left = slots_[slot];
  const Slot& right = slots_[slot + 1];
  const size_t items = left.count + right.count;
  if (items > kMergedItemsMax || left.bytes + right.bytes > kMergedBytesMax) return;
  if (left.child || right.child) return;
  if (index_) {
    for_each_name(right.run(),
                  [&](std::string_view name) { index_->move(name, right.id, left.id); });
  }
  uncount(right);
  set_leaf(slot, std::string(left.run()).append(right.run()), items);
  slots_.erase(slots_.begin() + static_cast<ptrdiff_t>(slot + 1));
  renumber(slot + 1);
}

void Container::renumber(size_t slot) {
  known_firsts_ = std::min(known_firsts_, static_cast<uint32_t>(slot));
  if (!index_) return;
  for (; slot < slots_.size(); ++slot) index_->place(slots_[slot].id, slot);
}

void Container::reserve_index(size_t names, size_t slots) {
  if (index_ && !index_->has_space(names, slots)) index_.reset();
}

void Container::update_index(Breath& breath) {
  if (index_ || kind_ != Kind::object || size() < kIndexedMembersMin) return;
  index_ = std::make_unique<NameIndex>(size(), slots_.size());
  for (Slot& slot : slots_) {
    slot.id = index_->new_id();
    for_each_name(slot.run(), [&](std::string_view name) { index_->add(name, slot.id); });
    breath.work(slot.count);
  }
  renumber(0);
}

size_t Container::free_some(size_t count_max) {
  size_t freed = 0;
  while (freed < count_max && !slots_.empty()) {
    Slot& slot = slots_.back();
    const size_t below = slot.child ? slot.child->all_slots() : 0;
    if (below > 0 && slot.child.is_unique()) {
      freed += slot.child->free_some(count_max - freed);
      totals_.slots -= below - slot.child->all_slots();
    } else {
      totals_.slots -= 1 + below;
      slots_.pop_back();
      ++freed;
    }
  }
  return freed;
}

void Container::relocate(size_t first, size_t last, Relocator& relocator,
                         store::LargeValue::Relocated& result) {
  size_t number = 0;
  for (Slot& slot : slots_) {
    if (number >= last) return;
    if (number >= first && slot.block.is_unique()) {
      ++(slot.block.relocate(slot.block->memory(), relocator) ? result.moved : result.left);
    }
    ++number;
    if (!slot.child) continue;
    if (number + slot.child->all_slots() > first && slot.child.is_unique()) {
      slot.child->relocate(first - std::min(first, number), last - number, relocator, result);
    }
    number += slot.child->all_slots();
  }
}

}  // namespace quoris::types::json
