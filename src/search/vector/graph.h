// VectorGraph: the distinct vectors of a field, and their HNSW links.
//
// Besides its links, each node has a successor in one ring through the whole graph. Searches follow
// it like a link, so no pruning or removal can make a node unreachable. A node enters the ring
// after a near neighbor, which also gives an outlier a link from where searches look for it.
//
// Source: Malkov and Yashunin, Hierarchical Navigable Small World graphs (2018).
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string_view>
#include <vector>

#include "search/doc_id.h"
#include "search/schema/schema.h"
#include "search/vector/pair_set.h"
#include "search/vector/records.h"
#include "search/vector/space.h"
#include "search/work.h"

namespace quoris::search {

struct NearVector {
  double distance = 0;
  VectorId id = kNoVector;

  bool operator<(const NearVector& other) const {
    return distance != other.distance ? distance < other.distance : id < other.id;
  }

  bool operator>(const NearVector& other) const { return other < *this; }
};

class VectorGraph {
 public:
  static constexpr size_t kLevelMax = 24;
  // A higher M is treated as this one, because pruning a node's links takes M * M distances.
  static constexpr size_t kDegreeMax = 128;

  // A record is the vector, this header, and for HNSW the count and ids of its links at level 0.
  struct Header {
    uint64_t hash = 0;
    DocId only_doc = kNoDoc;  // if `docs` is 1
    uint32_t docs = 0;
    VectorId next = kNoVector;  // none for the last node of the ring
  };

  explicit VectorGraph(const VectorOptions& options);

  // --- vectors ----------------------------------------------------------------------------------
  // Returns the node of a vector in its stored form. A new node is unlinked.
  [[nodiscard]] VectorId find_or_add(std::string_view stored);
  // Returns kNoVector if there is none.
  [[nodiscard]] VectorId find(uint64_t hash) const;
  // REQUIRES: it is unlinked, or doomed and neither in the ring nor linked from it.
  void erase(VectorId id);

  [[nodiscard]] const VectorSpace& space() const { return space_; }

  [[nodiscard]] const VectorRecords& records() const { return records_; }

  [[nodiscard]] VectorStage stage(VectorId id) const { return records_.stage(id); }

  [[nodiscard]] const char* data(VectorId id) const { return records_.at(id); }

  [[nodiscard]] Header& header(VectorId id) { return *header_of(id); }

  [[nodiscard]] const Header& header(VectorId id) const { return *header_of(id); }

  // `ahead` is the node that will probably be measured next.
  [[nodiscard]] NearVector measure(const char* from, VectorId to, Work& work,
                                   VectorId ahead = kNoVector) const {
    work.spend(space_.steps());
    const char* const prefetched = ahead == kNoVector ? nullptr : data(ahead);
    return {.distance = space_.distance(from, data(to), prefetched), .id = to};
  }

  // Returns true if two nodes are near-duplicates when seen from the vector `from`.
  [[nodiscard]] bool are_twins(VectorId a, VectorId b, const char* from, Work& work) const;

  // --- stages -----------------------------------------------------------------------------------
  // Makes an unlinked node a linked one, without links so far. It must also enter the ring.
  void attach(VectorId id);
  void set_vacant(VectorId id, bool is_vacant);
  // Dooms a vacant node, and returns it. REQUIRES: vacant() > 0.
  [[nodiscard]] VectorId doom_one();

  [[nodiscard]] bool is_attached(VectorId id) const { return stage(id) >= VectorStage::linked; }

  [[nodiscard]] size_t attached() const { return attached_; }

  [[nodiscard]] size_t unlinked() const { return records_.size() - attached_; }

  [[nodiscard]] size_t vacant() const { return vacant_.size(); }

  // --- links ------------------------------------------------------------------------------------
  [[nodiscard]] bool has_links() const { return degree_ > 0; }

  [[nodiscard]] size_t links_max(size_t level) const { return level == 0 ? 2 * degree_ : degree_; }

  // The highest level of a node. It follows from the hash, so the graph needs no random numbers.
  [[nodiscard]] size_t top_level(VectorId id) const;
  // Returns where searches begin, or kNoVector.
  [[nodiscard]] VectorId entry() const;
  // Empty above the node's top level. The links of a doomed node may dangle.
  [[nodiscard]] std::span<const VectorId> links(VectorId id, size_t level) const;
  void set_links(VectorId id, size_t level, std::span<const VectorId> targets);

  // --- the ring; kNoVector stands between its last node and its first ---------------------------
  [[nodiscard]] VectorId next(VectorId id) const {
    return id == kNoVector ? first_ : header(id).next;
  }

  void enter_ring(VectorId id, VectorId after);
  void skip_next(VectorId id);

  [[nodiscard]] size_t memory() const;
  bool release(Work& work);

 private:
  [[nodiscard]] Header* header_of(VectorId id) const {
    return reinterpret_cast<Header*>(records_.at(id) + space_.stored_bytes());
  }

  [[nodiscard]] VectorId* bottom_list(VectorId id) const {
    return reinterpret_cast<VectorId*>(header_of(id) + 1);
  }

  VectorSpace space_;
  size_t degree_;  // M, or 0 without a graph
  uint64_t seed_;
  VectorRecords records_;
  PairSet by_hash_;   // without doomed nodes
  PairSet by_level_;  // nodes above level 0, the highest first; without doomed nodes
  PairSet vacant_;
  std::map<VectorId, std::vector<VectorId>> upper_lists_;  // for each level, a count and M ids
  size_t upper_bytes_ = 0;
  VectorId first_ = kNoVector;
  size_t attached_ = 0;
};

}  // namespace quoris::search
