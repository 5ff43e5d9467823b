#include "search/vector/linker.h"

#include <algorithm>
#include <cstring>

namespace quoris::search {
namespace {

// A higher EF_CONSTRUCTION is treated as this one, because neighbors are chosen in one step.
constexpr size_t kConstructionWidthMax = 4096;

// Applications store it in place of a missing embedding. Under L2 it is nearer to most embeddings
// than they are to each other, so it would become their only link.
bool is_zero_vector(const VectorGraph& graph, VectorId id) {
  const char* const bytes = graph.data(id);
  return bytes[0] == 0 && std::memcmp(bytes, bytes + 1, graph.space().stored_bytes() - 1) == 0;
}

}  // namespace

void add_graph_link(VectorGraph& graph, VectorId from, VectorId to, size_t level, Work& work) {
  const auto old = graph.links(from, level);
  work.spend(PairSet::kSteps);
  if (std::ranges::find(old, to) != old.end()) return;
  std::vector<VectorId> links;
  links.reserve(old.size() + 1);
  links.assign(old.begin(), old.end());
  links.push_back(to);
  if (links.size() > graph.links_max(level)) {
    std::vector<NearVector> candidates;
    candidates.reserve(links.size());
    for (const VectorId id : links) candidates.push_back(graph.measure(graph.data(from), id, work));
    std::sort(candidates.begin(), candidates.end());
    links.clear();
    choose_links(graph, candidates, graph.links_max(level), links, work);
  }
  graph.set_links(from, level, links);
}

void choose_links(const VectorGraph& graph, std::span<const NearVector> candidates, size_t limit,
                  std::vector<VectorId>& links, Work& work) {
  for (const NearVector& candidate : candidates) {
    if (links.size() >= limit) return;
    const char* const vector = graph.data(candidate.id);
    const auto is_nearer = [&](VectorId link) {
      return graph.measure(vector, link, work).distance < candidate.distance &&
             !is_zero_vector(graph, link);
    };
    if (std::none_of(links.begin(), links.end(), is_nearer)) links.push_back(candidate.id);
  }
}

GraphLinker::GraphLinker(size_t ef_construction)
    : width_(std::min(ef_construction, kConstructionWidthMax)) {}

void GraphLinker::begin(const VectorGraph& graph, VectorId id) {
  id_ = id;
  is_searching_ = true;
  chosen_.clear();
  beam_.begin(graph);
}

void GraphLinker::run(VectorGraph& graph, Work& work) {
  while (is_searching_ && !work.is_spent()) search_level(graph, work);
  if (is_searching_) return;
  for (; !chosen_.empty(); chosen_.pop_back()) {
    if (work.is_spent()) return;
    add_graph_link(graph, chosen_.back().neighbor, id_, chosen_.back().level, work);
  }
  id_ = kNoVector;
}

void GraphLinker::search_level(VectorGraph& graph, Work& work) {
  const size_t level = beam_.level();
  const size_t degree = graph.links_max(1);
  BeamSearch::Goal goal{.vector = graph.data(id_)};
  if (level > graph.top_level(id_)) {
    if (beam_.search(graph, goal, work)) beam_.descend();
    return;
  }
  goal.width = std::max(width_, degree);
  goal.counts = [&](VectorId id) {
    return id != id_ && graph.stage(id) == VectorStage::linked &&
           (beam_.level() == 0 || graph.top_level(id) >= beam_.level());
  };
  if (!beam_.search(graph, goal, work)) return;
  std::vector<VectorId> neighbors;
  choose_links(graph, beam_.results(), degree, neighbors, work);
  for (const VectorId neighbor : neighbors) chosen_.push_back({neighbor, level});
  if (level > 0) return beam_.descend();
  is_searching_ = false;
  if (!graph.is_attached(id_)) {
    graph.attach(id_);
    graph.enter_ring(id_, neighbors.empty() ? kNoVector : neighbors.front());
  }
  for (const Link& link : chosen_) add_graph_link(graph, id_, link.neighbor, link.level, work);
}

}  // namespace quoris::search
