#include "search/aggregate/record_sorter.h"

#include <algorithm>
#include <array>
#include <bit>
#include <limits>

namespace quoris::search {

void RecordSorter::add(const RowRecord& record, RowContext& context) {
  constexpr size_t kRunItemsMax = 4096;
  constexpr size_t kRunKeyBytesMax = 1 << 20;
  const bool fits = record.key.size() + record.cells.size() <= std::numeric_limits<uint32_t>::max();
  if (!context.check_memory(fits && charge_.add(sizeof(Item)))) return;
  std::array<char, sizeof(uint64_t)> prefix{};
  record.key.copy(prefix.data(), prefix.size());
  open_.push_back({.prefix = std::byteswap(std::bit_cast<uint64_t>(prefix)),
                   .bytes = record.key.data(),
                   .key_size = static_cast<uint32_t>(record.key.size()),
                   .cells_size = static_cast<uint32_t>(record.cells.size())});
  open_key_bytes_ += record.key.size();
  if (open_.size() == kRunItemsMax || open_key_bytes_ > kRunKeyBytesMax) close_run(context);
}

std::optional<std::string_view> RecordSorter::take(RowContext& context) {
  if (!open_.empty()) close_run(context);
  if (runs_.empty() || wanted_ == 0) return std::nullopt;
  --wanted_;
  context.steps += 2 * static_cast<size_t>(std::bit_width(runs_.size()));
  std::pop_heap(runs_.begin(), runs_.end(), RunFollows());
  const Item item = runs_.back().back();
  runs_.back().pop_back();
  if (runs_.back().empty()) {
    runs_.pop_back();
  } else {
    std::push_heap(runs_.begin(), runs_.end(), RunFollows());
  }
  context.touch(item.cells_size);
  return std::string_view(item.bytes + item.key_size, item.cells_size);
}

void RecordSorter::close_run(RowContext& context) {
  context.steps += open_.size() * std::bit_width(open_.size());
  context.touch(std::exchange(open_key_bytes_, 0));
  std::sort(open_.begin(), open_.end(), [](const Item& a, const Item& b) { return a.follows(b); });
  if (wanted_ < open_.size()) cutoff_ = open_[open_.size() - 1 - wanted_].key();
  runs_.push_back(std::exchange(open_, {}));
  std::push_heap(runs_.begin(), runs_.end(), RunFollows());
}

}  // namespace quoris::search
