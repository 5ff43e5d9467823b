#include "search/vector/sweeper.h"

#include <algorithm>
#include <vector>

#include "search/vector/linker.h"

namespace quoris::search {
namespace {

// Returns the surviving nodes that the lost neighbors lead to, the nearest first. It looks through
// further doomed nodes while it has few.
std::vector<NearVector> substitutes_for(std::vector<VectorId> lost, const VectorGraph& graph,
                                        VectorId id, size_t level, Work& work) {
  const size_t direct = lost.size();
  const size_t limit = 4 * graph.links_max(level);
  const auto links = graph.links(id, level);
  std::vector<VectorId> seen(links.begin(), links.end());
  seen.push_back(id);
  std::ranges::sort(seen);
  std::vector<NearVector> found;
  for (size_t i = 0; i < lost.size() && i < limit; ++i) {
    if (found.size() >= (i < direct ? limit : 2 * direct)) break;
    for (const VectorId other : graph.links(lost[i], level)) {
      work.spend(5);
      const auto place = std::lower_bound(seen.begin(), seen.end(), other);
      if (place != seen.end() && *place == other) continue;
      seen.insert(place, other);
      if (graph.stage(other) == VectorStage::doomed) {
        lost.push_back(other);
      } else {
        found.push_back(graph.measure(graph.data(id), other, work));
      }
    }
  }
  std::sort(found.begin(), found.end());
  return found;
}

// Returns true if the node has lost most of its links at this level.
bool replace_doomed_links(VectorGraph& graph, VectorId id, size_t level, Work& work) {
  const auto is_doomed = [&](VectorId link) { return graph.stage(link) == VectorStage::doomed; };
  const auto old = graph.links(id, level);
  work.spend(old.size());
  if (std::none_of(old.begin(), old.end(), is_doomed)) return false;
  std::vector<VectorId> links;
  std::vector<VectorId> lost;
  for (const VectorId link : old) (is_doomed(link) ? lost : links).push_back(link);
  const size_t kept = links.size();
  choose_links(graph, substitutes_for(lost, graph, id, level, work), old.size(), links, work);
  graph.set_links(id, level, links);
  // The substitutes have lost a link that led to them, and may have few others.
  for (size_t i = kept; i < links.size(); ++i) {
    if (graph.links(links[i], level).size() == graph.links_max(level)) continue;
    add_graph_link(graph, links[i], id, level, work);
  }
  return lost.size() > kept;
}

}  // namespace

void GraphSweeper::step(VectorGraph& graph, PairSet& weak, Work& work) {
  work.spend(2 * PairSet::kSteps);
  if (phase_ == Phase::repairing) return repair_next(graph, weak, work);
  if (phase_ == Phase::freeing) {
    const auto id = static_cast<VectorId>(doomed_.front().key);
    doomed_.erase({id});
    graph.erase(id);
    work.spend(2 * graph.space().steps());
    if (doomed_.empty()) phase_ = Phase::dooming;
  } else if (graph.vacant() > 0) {
    const VectorId id = graph.doom_one();
    doomed_.insert({id});
    weak.erase({id});
    work.spend(4 * PairSet::kSteps);
  } else {
    phase_ = Phase::repairing;
    repaired_ = kNoVector;
  }
}

void GraphSweeper::repair_next(VectorGraph& graph, PairSet& weak, Work& work) {
  const VectorId id = graph.next(repaired_);
  if (id == kNoVector) {
    phase_ = Phase::freeing;
    return;
  }
  if (graph.stage(id) == VectorStage::doomed) return graph.skip_next(repaired_);
  for (size_t level = 0; level <= graph.top_level(id); ++level) {
    if (replace_doomed_links(graph, id, level, work)) weak.insert({id});
  }
  repaired_ = id;
}

}  // namespace quoris::search
