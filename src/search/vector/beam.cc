#include "search/vector/beam.h"

#include <algorithm>
#include <cmath>
#include <limits>

namespace quoris::search {

void BeamSearch::begin(const VectorGraph& graph) {
  clear();
  nearest_.id = graph.entry();
  level_ = nearest_.id == kNoVector ? 0 : graph.top_level(nearest_.id);
}

void BeamSearch::descend() {
  clear();
  --level_;
}

void BeamSearch::clear() {
  for (const VectorId id : visited_) visited_bits_[id / 64] = 0;
  visited_.clear();
  frontier_.clear();
  results_.clear();
  twins_.clear();
  takes_twins_ = false;
  nearest_.distance = std::numeric_limits<double>::infinity();
}

bool BeamSearch::search(const VectorGraph& graph, const Goal& goal, Work& work) {
  visited_bits_.resize(std::max<size_t>(visited_bits_.size(), graph.records().id_end() / 64 + 1));
  if (visited_.empty()) {
    visit(graph, graph.is_attached(nearest_.id) ? nearest_.id : graph.entry());
    measure_from(0, {}, graph, goal, work);
  }
  if (!expand(graph, goal, work)) return false;
  if (!goal.wants_twins && !results_.empty()) return true;
  takes_twins_ = true;
  for (const NearVector twin : twins_) {
    if (graph.is_attached(twin.id) && !is_too_far(twin, goal)) offer(twin, goal);
  }
  twins_.clear();
  return expand(graph, goal, work);
}

bool BeamSearch::expand(const VectorGraph& graph, const Goal& goal, Work& work) {
  while (!frontier_.empty()) {
    const NearVector node = frontier_.front();
    if (results_.size() >= goal.width && node.distance > results_.front().distance &&
        !goal.covers(node)) {
      break;
    }
    if (work.is_spent()) return false;
    std::pop_heap(frontier_.begin(), frontier_.end(), std::greater());
    frontier_.pop_back();
    if (!graph.is_attached(node.id)) continue;
    const size_t first = visited_.size();
    for (const VectorId id : graph.links(node.id, level_)) visit(graph, id);
    if (level_ == 0) {
      const VectorId next = graph.next(node.id);
      visit(graph, next == kNoVector ? graph.next(next) : next);
    }
    work.spend(graph.links_max(0));
    measure_from(first, node, graph, goal, work);
  }
  return true;
}

void BeamSearch::visit(const VectorGraph& graph, VectorId id) {
  const uint64_t bit = uint64_t{1} << (id % 64);
  if (id / 64 >= visited_bits_.size() || (visited_bits_[id / 64] & bit) != 0) return;
  if (!graph.is_attached(id)) return;
  visited_bits_[id / 64] |= bit;
  visited_.push_back(id);
  const char* const vector = graph.data(id);
  __builtin_prefetch(vector);
  __builtin_prefetch(vector + graph.space().stored_bytes());
}

inline bool BeamSearch::is_too_far(NearVector node, const Goal& goal) const {
  return results_.size() >= goal.width && node.distance >= results_.front().distance &&
         !goal.covers(node);
}

void BeamSearch::measure_from(size_t first, NearVector parent, const VectorGraph& graph,
                              const Goal& goal, Work& work) {
  // Twins are about equally far away, which spares most nodes the exact test.
  constexpr double kTwinTolerance = 0.01;
  const auto is_twin = [&](NearVector node, NearVector other) {
    return std::abs(node.distance - other.distance) < kTwinTolerance * std::abs(other.distance) &&
           graph.are_twins(node.id, other.id, goal.vector, work);
  };
  NearVector sibling;
  for (size_t i = first; i < visited_.size(); ++i) {
    const VectorId ahead = i + 1 < visited_.size() ? visited_[i + 1] : kNoVector;
    const NearVector node = graph.measure(goal.vector, visited_[i], work, ahead);
    if (is_too_far(node, goal)) continue;
    if (!takes_twins_ && (is_twin(node, parent) || is_twin(node, sibling))) {
      twins_.push_back(node);
    } else {
      offer(node, goal);
      sibling = node;
    }
  }
}

void BeamSearch::offer(NearVector node, const Goal& goal) {
  nearest_ = std::min(nearest_, node);
  frontier_.push_back(node);
  std::push_heap(frontier_.begin(), frontier_.end(), std::greater());
  if (goal.counts && !goal.counts(node.id)) return;
  results_.push_back(node);
  std::push_heap(results_.begin(), results_.end());
  if (results_.size() > goal.width && !goal.covers(results_.front())) {
    std::pop_heap(results_.begin(), results_.end());
    results_.pop_back();
  }
}

std::vector<NearVector> BeamSearch::results() const {
  std::vector<NearVector> sorted = results_;
  std::sort(sorted.begin(), sorted.end());
  return sorted;
}

size_t BeamSearch::memory() const {
  return (frontier_.capacity() + results_.capacity() + twins_.capacity()) * sizeof(NearVector) +
         visited_.capacity() * sizeof(VectorId) + visited_bits_.capacity() * sizeof(uint64_t);
}

}  // namespace quoris::search
