#include "sim/check/dependency_graph.h"

#include <algorithm>
#include <deque>
#include <utility>

namespace quoris::sim {

size_t DependencyGraph::add_vertex() {
  edges_.emplace_back();
  return edges_.size() - 1;
}

void DependencyGraph::add_edge(size_t from, size_t to, Reason reason) {
  if (from != kNone) edges_[from].push_back({.to = to, .reason = reason});
}

// The ends form a chain of auxiliary vertices, and each start follows the last end before it.
void DependencyGraph::add_time_order(std::vector<Moment> ends, std::span<const Moment> starts,
                                     Reason reason) {
  std::ranges::stable_sort(ends, {}, &Moment::at_us);
  const size_t first = edges_.size();
  for (const Moment& end : ends) {
    const size_t vertex = add_vertex();
    add_edge(end.operation, vertex, reason);
    if (vertex > first) add_edge(vertex - 1, vertex);
  }
  for (const Moment& start : starts) {
    const auto later = std::ranges::lower_bound(ends, start.at_us, {}, &Moment::at_us);
    const auto earlier = static_cast<size_t>(later - ends.begin());
    if (earlier > 0) add_edge(first + earlier - 1, start.operation);
  }
}

// The first cycle may be long, but usually contains an operation of a short one.
std::vector<DependencyGraph::Link> DependencyGraph::find_cycle() const {
  constexpr size_t kTriesMax = 64;
  const size_t start = vertex_on_cycle();
  if (start == kNone) return {};
  const std::vector<Link> first = shortest_cycle_through(start);
  std::vector<Link> best = first;
  for (size_t i = 0; i < std::min(first.size(), kTriesMax); ++i) {
    std::vector<Link> cycle = shortest_cycle_through(first[i].operation);
    if (cycle.size() < best.size()) best = std::move(cycle);
  }
  return best;
}

// Depth first: an edge to a vertex on the current path closes a cycle.
size_t DependencyGraph::vertex_on_cycle() const {
  std::vector<size_t> edges_taken(edges_.size(), 0);
  std::vector<bool> is_on_path(edges_.size(), false);
  for (size_t root = 0; root < edges_.size(); ++root) {
    for (std::vector<size_t> path = {root}; !path.empty();) {
      const size_t vertex = path.back();
      is_on_path[vertex] = edges_taken[vertex] < edges_[vertex].size();
      if (!is_on_path[vertex]) {
        path.pop_back();
        continue;
      }
      const size_t next = edges_[vertex][edges_taken[vertex]++].to;
      if (is_on_path[next]) return next;
      path.push_back(next);
    }
  }
  return kNone;
}

// Breadth first. Auxiliary vertices go to the front of the queue, because they add no length.
std::vector<DependencyGraph::Link> DependencyGraph::shortest_cycle_through(size_t start) const {
  std::vector<Link> parents(edges_.size(), {.operation = kNone, .reason = {}});
  std::deque<size_t> queue = {start};
  while (parents[start].operation == kNone) {
    const size_t vertex = queue.front();
    queue.pop_front();
    for (const Edge& edge : edges_[vertex]) {
      if (parents[edge.to].operation != kNone) continue;
      parents[edge.to] = {.operation = vertex, .reason = edge.reason};
      queue.insert(edge.to < operations_ ? queue.end() : queue.begin(), edge.to);
    }
  }
  std::vector<Link> cycle = {parents[start]};
  while (cycle.back().operation != start) cycle.push_back(parents[cycle.back().operation]);
  std::erase_if(cycle, [this](const Link& link) { return link.operation >= operations_; });
  std::ranges::reverse(cycle);
  return cycle;
}

}  // namespace quoris::sim
