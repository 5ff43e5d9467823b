#include "search/vector/graph_codec.h"

#include <utility>

#include "base/field_codec.h"
#include "base/varint.h"

namespace quoris::search {

void encode_graph_node(const VectorGraph& graph, VectorId id, std::string& out) {
  const auto append = [&](uint64_t number) { append_fields(out, number); };
  const size_t levels = graph.top_level(id) + 1;
  append(id);
  append(graph.header(id).hash);
  append(levels);
  for (size_t level = 0; level < levels; ++level) {
    const auto links = graph.links(id, level);
    append(links.size());
    for (const VectorId link : links) append(link);
  }
}

GraphRestorer::GraphRestorer(CachedGraph cached) : cached_(std::move(cached)) {
  for (const std::string& frame : cached_) cached_bytes_ += frame.size();
}

bool GraphRestorer::step(VectorGraph& graph, PairSet& weak, Work& work) {
  work.spend(5 * PairSet::kSteps);
  if (!read_node()) {
    position_ = {};
    return std::exchange(is_linking_, true);
  }
  if (is_linking_) {
    if (const auto id = new_ids_.find(id_)) {
      link_node(graph, static_cast<VectorId>(*id), weak, work);
    }
    return false;
  }
  const VectorId id = graph.find(hash_);
  if (graph.stage(id) == VectorStage::unlinked && graph.top_level(id) + 1 == links_.size()) {
    graph.attach(id);
    new_ids_.insert({id_, id});
  }
  return false;
}

bool GraphRestorer::read_node() {
  for (;; ++position_.frame, position_.offset = 0) {
    if (position_.frame == cached_.size()) return false;
    if (position_.offset < cached_[position_.frame].size()) break;
  }
  const std::string& frame = cached_[position_.frame];
  const char* at = frame.data() + position_.offset;
  const auto take = [&](uint64_t& number, uint64_t most) {
    return get_varint(at, frame.data() + frame.size(), number) && number <= most;
  };
  uint64_t count = 0;
  if (!take(id_, kNoVector) || id_ < position_.id_min || !take(hash_, UINT64_MAX)) return false;
  if (!take(count, VectorGraph::kLevelMax + 1)) return false;
  links_.resize(count);
  for (std::vector<uint64_t>& links : links_) {
    if (!take(count, 2 * VectorGraph::kDegreeMax)) return false;
    links.resize(count);
    for (uint64_t& link : links) {
      if (!take(link, kNoVector)) return false;
    }
  }
  position_.offset = static_cast<size_t>(at - frame.data());
  position_.id_min = id_ + 1;
  return true;
}

void GraphRestorer::link_node(VectorGraph& graph, VectorId id, PairSet& weak, Work& work) const {
  VectorId predecessor = kNoVector;
  std::vector<VectorId> links;
  for (size_t level = 0; level < links_.size(); ++level) {
    links.clear();
    for (const uint64_t cached_id : links_[level]) {
      work.spend(PairSet::kSteps);
      const auto link = static_cast<VectorId>(new_ids_.find(cached_id).value_or(id));
      if (link == id || links.size() == graph.links_max(level)) continue;
      if (level > 0 && graph.top_level(link) < level) continue;
      links.push_back(link);
      // Only earlier nodes are in the ring. Lists tend to begin with the nearest neighbor.
      if (predecessor == kNoVector && cached_id < id_) predecessor = link;
    }
    graph.set_links(id, level, links);
    if (4 * links.size() < 3 * links_[level].size()) weak.insert({id});
  }
  graph.enter_ring(id, predecessor);
}

}  // namespace quoris::search
