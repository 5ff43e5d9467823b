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

// The twins of a node get only a part of its links, and displace no others. Otherwise no link would
// lead out of a group of near-duplicates. REQUIRES: the candidates are sorted.
std::vector<VectorId> choose_all_links(const VectorGraph& graph, VectorId id,
                                       std::span<const NearVector> candidates, size_t limit,
                                       Work& work) {
  size_t twins = 0;
  while (twins < candidates.size() &&
         graph.are_twins(id, candidates[twins].id, graph.data(candidates.back().id), work)) {
    ++twins;
  }
  std::vector<VectorId> others;
  choose_links(graph, candidates.subspan(twins), limit - std::min(twins, limit / 2), others, work);
  if (twins == 0) return others;
  std::vector<VectorId> links;
  choose_links(graph, candidates.first(twins), limit - others.size(), links, work);
  links.insert(links.end(), others.begin(), others.end());
  return links;
}

// If a search has found only twins of the node, this adds the nearest one's links to other nodes.
void add_exits(const VectorGraph& graph, VectorId id, size_t level, std::vector<NearVector>& found,
               Work& work) {
  if (found.empty()) return;
  const VectorId farthest = found.back().id;
  const size_t count = found.size();
  for (const VectorId link : graph.links(found.front().id, level)) {
    if (graph.stage(link) == VectorStage::linked &&
        graph.are_twins(id, farthest, graph.data(link), work)) {
      found.push_back(graph.measure(graph.data(id), link, work));
    }
  }
  if (found.size() > count) std::sort(found.begin(), found.end());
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
    links = choose_all_links(graph, from, candidates, graph.links_max(level), work);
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
    if (!chosen_.back().is_mutual) continue;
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
  std::vector<NearVector> found = beam_.results();
  add_exits(graph, id_, level, found, work);
  const std::vector<VectorId> neighbors = choose_all_links(graph, id_, found, degree, work);
  for (const VectorId neighbor : neighbors) {
    // Other nodes reach a near-duplicate through its older twin.
    const bool has_twin = graph.are_twins(id_, neighbors.front(), graph.data(neighbor), work);
    chosen_.push_back({.neighbor = neighbor, .level = level, .is_mutual = !has_twin});
  }
  if (level > 0) return beam_.descend();
  is_searching_ = false;
  if (!graph.is_attached(id_)) {
    graph.attach(id_);
    graph.enter_ring(id_, neighbors.empty() ? kNoVector : neighbors.front());
  }
  for (const Link& link : chosen_) add_graph_link(graph, id_, link.neighbor, link.level, work);
}

}  // namespace quoris::search
