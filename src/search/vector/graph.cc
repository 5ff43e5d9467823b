#include "search/vector/graph.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <new>
#include <utility>

#include "base/assert.h"
#include "base/hash.h"

namespace quoris::search {
namespace {

constexpr size_t kUpperListOverhead = 72;

// Hashes differ with the options that shape the graph, so a cache made for others matches nothing.
uint64_t graph_seed(const VectorOptions& options) {
  uint64_t seed = mix_bits(options.m);
  seed = mix_bits(seed + options.ef_construction);
  seed = mix_bits(seed + static_cast<uint64_t>(options.metric));
  return mix_bits(seed + static_cast<uint64_t>(options.type));
}

}  // namespace

VectorGraph::VectorGraph(const VectorOptions& options)
    : space_(options),
      degree_(options.algorithm == VectorAlgorithm::hnsw
                  ? std::clamp<size_t>(options.m, 2, kDegreeMax)
                  : 0),
      seed_(graph_seed(options)),
      records_(space_.stored_bytes() + sizeof(Header) + (1 + 2 * degree_) * sizeof(VectorId)) {}

// Only one node is compared, so colliding hashes cost some sharing, but no time.
VectorId VectorGraph::find_or_add(std::string_view stored) {
  const uint64_t hash = hash_bytes(stored, {.seed = seed_});
  VectorId id = find(hash);
  if (id != kNoVector && stored == std::string_view(data(id), stored.size())) return id;
  id = records_.add();
  std::memcpy(records_.at(id), stored.data(), stored.size());
  new (header_of(id)) Header{.hash = hash};
  *bottom_list(id) = 0;
  by_hash_.insert({hash, id});
  return id;
}

VectorId VectorGraph::find(uint64_t hash) const {
  return static_cast<VectorId>(by_hash_.find(hash).value_or(kNoVector));
}

void VectorGraph::erase(VectorId id) {
  if (stage(id) == VectorStage::unlinked) {
    by_hash_.erase({header(id).hash, id});
  } else {
    QUORIS_ASSERT(stage(id) == VectorStage::doomed);
    --attached_;
    if (const auto lists = upper_lists_.extract(id)) {
      upper_bytes_ -= lists.mapped().size() * sizeof(VectorId);
    }
  }
  records_.remove(id);
}

bool VectorGraph::are_twins(VectorId a, VectorId b, const char* from, Work& work) const {
  constexpr double kTwinGapRatio = 1000;
  work.spend(space_.steps());
  const double far = space_.gap(data(a), from);
  return std::isfinite(far) && kTwinGapRatio * space_.gap(data(a), data(b)) < far;
}

void VectorGraph::attach(VectorId id) {
  QUORIS_ASSERT(stage(id) == VectorStage::unlinked);
  records_.set_stage(id, VectorStage::linked);
  ++attached_;
  const size_t top = top_level(id);
  if (top == 0) return;
  by_level_.insert({kLevelMax - top, id});
  upper_lists_[id].resize(top * (1 + degree_));
  upper_bytes_ += top * (1 + degree_) * sizeof(VectorId);
}

void VectorGraph::set_vacant(VectorId id, bool is_vacant) {
  records_.set_stage(id, is_vacant ? VectorStage::vacant : VectorStage::linked);
  if (is_vacant) {
    vacant_.insert({id});
  } else {
    vacant_.erase({id});
  }
}

VectorId VectorGraph::doom_one() {
  const auto id = static_cast<VectorId>(vacant_.front().key);
  vacant_.erase({id});
  by_hash_.erase({header(id).hash, id});
  by_level_.erase({kLevelMax - top_level(id), id});
  records_.set_stage(id, VectorStage::doomed);
  return id;
}

size_t VectorGraph::top_level(VectorId id) const {
  size_t level = 0;
  for (uint64_t rest = header(id).hash; level < kLevelMax && rest % degree_ == 0; rest /= degree_) {
    ++level;
  }
  return level;
}

VectorId VectorGraph::entry() const {
  return by_level_.empty() ? first_ : static_cast<VectorId>(by_level_.front().value);
}

std::span<const VectorId> VectorGraph::links(VectorId id, size_t level) const {
  if (level == 0) {
    const VectorId* const list = bottom_list(id);
    return {list + 1, *list};
  }
  const auto lists = upper_lists_.find(id);
  const size_t offset = (level - 1) * (1 + degree_);
  if (lists == upper_lists_.end() || offset >= lists->second.size()) return {};
  return {&lists->second[offset + 1], lists->second[offset]};
}

void VectorGraph::set_links(VectorId id, size_t level, std::span<const VectorId> targets) {
  QUORIS_ASSERT(targets.size() <= links_max(level));
  if (level > 0) QUORIS_ASSERT(level <= top_level(id));
  VectorId* const list =
      level == 0 ? bottom_list(id) : &upper_lists_[id][(level - 1) * (1 + degree_)];
  *list = static_cast<VectorId>(targets.size());
  std::ranges::copy(targets, list + 1);
}

void VectorGraph::enter_ring(VectorId id, VectorId after) {
  header(id).next = std::exchange(after == kNoVector ? first_ : header(after).next, id);
}

void VectorGraph::skip_next(VectorId id) {
  VectorId& link = id == kNoVector ? first_ : header(id).next;
  link = header(link).next;
}

size_t VectorGraph::memory() const {
  return records_.memory() + by_hash_.memory() + by_level_.memory() + vacant_.memory() +
         upper_bytes_ + upper_lists_.size() * kUpperListOverhead;
}

bool VectorGraph::release(Work& work) {
  while (!upper_lists_.empty() && !work.is_spent()) {
    work.spend(PairSet::kSteps);
    upper_lists_.erase(upper_lists_.begin());
  }
  return records_.release(work) && upper_lists_.empty();
}

}  // namespace quoris::search
