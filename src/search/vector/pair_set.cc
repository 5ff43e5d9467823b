#include "search/vector/pair_set.h"

#include <algorithm>
#include <utility>

namespace quoris::search {
namespace {

constexpr size_t kPairsPerBlock = 128;
constexpr size_t kPairBlockOverhead = 80;

}  // namespace

bool PairSet::insert(Pair pair) {
  auto block = blocks_.lower_bound(pair);
  if (block == blocks_.end()) block = blocks_.try_emplace({UINT64_MAX, UINT64_MAX}).first;
  std::vector<Pair>& pairs = block->second;
  const auto place = std::lower_bound(pairs.begin(), pairs.end(), pair);
  if (place != pairs.end() && *place == pair) return false;
  capacity_ -= pairs.capacity();
  pairs.insert(place, pair);
  capacity_ += pairs.capacity();
  ++size_;
  if (pairs.size() == kPairsPerBlock) {
    const auto middle = pairs.begin() + kPairsPerBlock / 2;
    capacity_ += blocks_.try_emplace(block, middle[-1], pairs.begin(), middle)->second.capacity();
    pairs.erase(pairs.begin(), middle);
  }
  return true;
}

void PairSet::erase(Pair pair) {
  const auto block = blocks_.lower_bound(pair);
  if (block == blocks_.end()) return;
  std::vector<Pair>& pairs = block->second;
  const auto place = std::lower_bound(pairs.begin(), pairs.end(), pair);
  if (place == pairs.end() || *place != pair) return;
  pairs.erase(place);
  --size_;
  if (pairs.size() > pairs.capacity() / 4) return;
  capacity_ -= pairs.capacity();
  if (pairs.empty()) {
    blocks_.erase(block);
  } else {
    pairs.shrink_to_fit();
    capacity_ += pairs.capacity();
  }
}

std::span<const PairSet::Pair> PairSet::from(Pair pair) const {
  for (auto block = blocks_.lower_bound(pair); block != blocks_.end(); ++block) {
    const std::vector<Pair>& pairs = block->second;
    const auto place = std::lower_bound(pairs.begin(), pairs.end(), pair);
    if (place != pairs.end()) return {place, pairs.end()};
  }
  return {};
}

std::optional<uint64_t> PairSet::find(uint64_t key, uint64_t value_min) const {
  const auto pairs = from({key, value_min});
  if (pairs.empty() || pairs.front().key != key) return std::nullopt;
  return pairs.front().value;
}

size_t PairSet::memory() const {
  return capacity_ * sizeof(Pair) + blocks_.size() * kPairBlockOverhead;
}

}  // namespace quoris::search
