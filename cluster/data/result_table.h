// ResultTable: the replies of a partition's recent requests, so that a new primary can answer a
// retry without running it twice (RIFL, Lee et al. 2015).
//
// A change carries the reply of the request that made it, and the replies of the same connection's
// earlier requests that changed nothing. Primary and replicas keep them, in memory only, until the
// coordinator's floor (its lowest open request id) shows that the request has ended.
//
// Invariants: the table holds the results of exactly those changes that the replica has; a resync
// replaces both together. Whatever was dropped, for any reason, is at or below its coordinator's
// `forgotten`. So find() says "absent" only of a request that has made no change.
// Pure. docs/protocol.md, "Exactly once".
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/tally.h"
#include "base/vector_queue.h"
#include "cluster/data/messages.h"

namespace quoris::data {

class ResultTable {
 public:
  struct Limits {
    size_t node_bytes = 0;   // for all tables together, apart from their guaranteed shares
    size_t share_bytes = 0;  // what one table may always keep
    size_t reply_bytes = 0;  // a longer reply is not kept
    size_t read_bytes = 0;   // the same for a request that changed nothing

    // `buffer_limit` is the setting replication-buffer-limit.
    [[nodiscard]] static Limits of(size_t buffer_limit, size_t partitions);
  };

  enum class Verdict : uint8_t {
    absent,     // the request has changed nothing, and may run
    overtaken,  // it has changed nothing, but a later request of its connection has
    answered,   // `reply` is its reply
    unknown,    // it may have run
  };

  struct Found {
    Verdict verdict = Verdict::absent;
    std::string_view reply = {};  // valid until the table changes
  };

  // `node_bytes` sums the memory of all tables on this node.
  explicit ResultTable(const Tally::Sum& node_bytes) : node_bytes_(node_bytes) {
    bytes_.attach(node_bytes);
  }

  // --- every replica ----------------------------------------------------------------------------
  // Stores the results of a change that the replica has just applied.
  void add(Results&& results, const Limits& limits);
  // Drops the results of the coordinator's requests below `floor`, which have ended.
  void raise_floor(const Origin& origin, uint64_t floor);
  // Invalidates the table until load() or begin_epoch(), because the replica changed without it.
  void lose();

  [[nodiscard]] bool is_lost() const { return !complete_from_; }

  // Returns nothing if the table is lost.
  [[nodiscard]] std::optional<ResultSnapshot> snapshot() const;
  void load(ResultSnapshot snapshot);
  // Called about once a second. Drops the results of coordinators that have become idle.
  void age();

  // These two steps prefetch the memory that the next request or change will touch.
  void prefetch_shelves() const;
  void prefetch_queues() const;

  // --- the primary ------------------------------------------------------------------------------
  void begin_epoch(Epoch epoch);
  // Keeps the reply of a request that changed nothing; its connection's next change replicates it.
  // REQUIRES: request.retry.
  void keep_unreplicated(const Origin& origin, const Request& request, std::string_view reply,
                         const Limits& limits);
  // Another attempt of the request has arrived, so no change may carry the reply that was kept.
  void drop_reply(const Origin& origin, uint64_t id);
  // Returns the results to replicate with the request's change. REQUIRES: request.retry.
  [[nodiscard]] Results results_of(const Origin& origin, const Request& request,
                                   std::string_view reply, const Limits& limits);
  // Looks up a request whose first attempt was sent in `first_epoch`. REQUIRES: request.retry.
  [[nodiscard]] Found find(const Origin& origin, const Request& request, Epoch first_epoch);

 private:
  struct Unreplicated {
    uint64_t previous = 0;
    RequestResult result;
    bool is_taken = false;  // a change has carried the reply
  };

  // The results by request id. Only a lookup builds this index.
  struct Index {
    std::map<uint64_t, RequestResult> results;
    std::map<uint64_t, uint64_t> latest;  // the highest id, by connection
  };

  // The results of one coordinator's requests.
  struct Shelf {
    Origin origin;
    uint64_t forgotten = 0;
    uint64_t floor = 0;  // from raise_floor(), which may overtake a change
    unsigned idle_seconds = 0;
    VectorQueue<RequestResult> appended;     // in the order of the changes; find() indexes them
    VectorQueue<Unreplicated> unreplicated;  // ordered by id
    std::unique_ptr<Index> index;            // null if it would be empty
  };

  // Adds the shelf if it is missing.
  [[nodiscard]] Shelf& shelf_of(NodeNumber node);
  // Returns null if a later process of that node is known.
  [[nodiscard]] Shelf* shelf_of(const Origin& origin);
  void drop_below(Shelf& shelf, uint64_t floor);
  void drop_oldest(Shelf& shelf);
  void drop_unreplicated(Shelf& shelf, uint64_t floor);
  // Returns the first result whose id is not below `id`.
  [[nodiscard]] static Unreplicated* place_of(Shelf& shelf, uint64_t id);

  Tally::Sum node_bytes_;
  Tally bytes_;
  std::vector<Shelf> shelves_;  // ordered by node
  // The table has the results of all changes from this epoch on. Unset: it is lost.
  std::optional<Epoch> complete_from_;
};

}  // namespace quoris::data
