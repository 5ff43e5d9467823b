// The graph cache: the links of all HNSW graphs, so that a start need not compute them again.
//
// A node is known by the hash of its vector, and vectors come from the keys alone. So a stale or
// damaged cache costs time, but can't add or hide a document.
//
//   file   frames; a reader stops at the first damaged one
//   frame  checksum (8 bytes), two sizes (4 each), name of the graph, nodes (graph_codec.h)
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "search/work.h"

namespace quoris::search {

class VectorIndex;

// The encoded nodes of one graph, frame by frame.
using CachedGraph = std::vector<std::string>;
using GraphCache = std::map<std::string, CachedGraph, std::less<>>;

struct NamedGraph {
  std::string name{};  // identifies the index and the field across restarts
  const VectorIndex* index = nullptr;
};

class GraphCacheWriter {
 public:
  // Appends the next frames, and returns true after the last. Between two calls, graphs may change,
  // appear or be dropped.
  bool write(std::span<const NamedGraph> graphs, std::string& out, Work& work);

 private:
  std::string name_;  // graphs are written in the order of their names
  std::weak_ptr<const void> identity_;
  uint32_t next_id_ = 0;
};

class GraphCacheReader {
 public:
  // Takes the next bytes of the file. Returns false if they are damaged.
  bool read(std::string_view bytes);

  [[nodiscard]] GraphCache take() { return std::move(cache_); }

 private:
  std::string partial_;
  GraphCache cache_;
};

}  // namespace quoris::search
