#include "search/vector/graph_cache.h"

#include <cstring>

#include "base/hash.h"
#include "search/vector/graph_codec.h"
#include "search/vector/state.h"
#include "search/vector/vector_index.h"

namespace quoris::search {
namespace {

// A new format takes another seed, so that each release ignores the caches that it can't read.
constexpr HashSecret kGraphFormatSeed{.seed = 1};
constexpr size_t kGraphFrameBytes = size_t{64} << 10;
constexpr size_t kGraphNameBytesMax = size_t{64} << 10;

struct GraphFrameHeader {
  uint64_t checksum = 0;
  uint32_t name_bytes = 0;
  uint32_t node_bytes = 0;
};

static_assert(sizeof(GraphFrameHeader) == 16);

uint64_t graph_frame_checksum(std::string_view name, std::string_view nodes) {
  return hash_bytes(nodes, {.seed = hash_bytes(name, kGraphFormatSeed)});
}

void append_graph_frame(std::string_view name, std::string_view nodes, std::string& out) {
  const GraphFrameHeader header{.checksum = graph_frame_checksum(name, nodes),
                                .name_bytes = static_cast<uint32_t>(name.size()),
                                .node_bytes = static_cast<uint32_t>(nodes.size())};
  out.append(reinterpret_cast<const char*>(&header), sizeof header).append(name).append(nodes);
}

const NamedGraph* first_graph_from(std::span<const NamedGraph> graphs, std::string_view name) {
  const NamedGraph* first = nullptr;
  for (const NamedGraph& graph : graphs) {
    if (graph.name < name || graph.name.size() > kGraphNameBytesMax) continue;
    if (first == nullptr || graph.name < first->name) first = &graph;
  }
  return first;
}

}  // namespace

bool GraphCacheWriter::write(std::span<const NamedGraph> graphs, std::string& out, Work& work) {
  while (const NamedGraph* const named = first_graph_from(graphs, name_)) {
    if (work.is_spent()) return false;
    const VectorState& state = named->index->state();
    if (named->name != name_ || next_id_ == 0) {
      name_ = named->name;
      identity_ = state.identity;
      next_id_ = 0;
    }
    // The ids of a rebuilt graph don't fit those that were written.
    const bool is_usable = identity_.lock() == state.identity && !state.restorer;
    const VectorId end = is_usable ? state.graph.records().id_end() : 0;
    std::string nodes;
    for (; next_id_ < end && nodes.size() < kGraphFrameBytes && !work.is_spent(); ++next_id_) {
      work.spend(1);
      if (state.graph.stage(next_id_) != VectorStage::linked || state.weak.find(next_id_)) continue;
      encode_graph_node(state.graph, next_id_, nodes);
      work.spend(PairSet::kSteps + state.graph.links_max(0));
    }
    if (!nodes.empty()) append_graph_frame(name_, nodes, out);
    if (next_id_ >= end) {
      name_ += '\0';
      next_id_ = 0;
    }
    work.spend(graphs.size());
  }
  return true;
}

bool GraphCacheReader::read(std::string_view bytes) {
  partial_ += bytes;
  std::string_view rest = partial_;
  GraphFrameHeader header;
  while (rest.size() >= sizeof header) {
    std::memcpy(&header, rest.data(), sizeof header);
    if (header.name_bytes > kGraphNameBytesMax) return false;
    if (header.node_bytes > 2 * kGraphFrameBytes) return false;
    const size_t size = sizeof header + header.name_bytes + header.node_bytes;
    if (rest.size() < size) break;
    const std::string_view name = rest.substr(sizeof header, header.name_bytes);
    const std::string_view nodes = rest.substr(sizeof header + name.size(), header.node_bytes);
    if (graph_frame_checksum(name, nodes) != header.checksum) return false;
    cache_[std::string(name)].emplace_back(nodes);
    rest.remove_prefix(size);
  }
  partial_.erase(0, partial_.size() - rest.size());
  return true;
}

}  // namespace quoris::search
