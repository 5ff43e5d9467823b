// PartServer: the primary's side of a search. A request begins a job, or asks for its answer.
//
// A job that needs more than one slice continues in the QueryLoop, and notifies its sender at the
// end. Its answer waits for the next request, whose reply is confirmed like any read. Losing a job
// only costs time.
#pragma once

#include <cstdint>
#include <map>
#include <span>

#include "routing/search/indexed_batches.h"
#include "routing/search/part_job.h"
#include "routing/search/protocol.h"

namespace quoris::server {

class CatalogCache;

class PartServer {
 public:
  using Partitions = std::span<const PartitionIndex>;

  PartServer(const SearchNode& node, CatalogCache& catalogs)
      : node_(node), catalogs_(catalogs), batches_(node.runtime) {}

  // REQUIRES: this node serves the partitions as their primary.
  [[nodiscard]] SearchPartAnswer serve(NodeNumber origin, Partitions partitions,
                                       const SearchPartRequest& request);

  void cancel(const SearchJobName& name) { jobs_.erase(name); }

  // Drops the jobs that their senders have given up.
  void drop_idle_jobs();

  [[nodiscard]] size_t jobs() const { return jobs_.size(); }

  [[nodiscard]] IndexedBatches& batches() { return batches_; }

 private:
  struct Job {
    PartJob part;
    // No later batch may have changed the index, if this is set.
    std::optional<member::BatchId> known_batch{};
    bool ends_at_conflict = false;
    uint64_t asked_ns = 0;
    SearchPartAnswer answer{.state = SearchPartState::running};

    [[nodiscard]] bool has_ended() const {
      return answer.state != SearchPartState::running && answer.state != SearchPartState::building;
    }
  };

  [[nodiscard]] SearchPartAnswer answer(const SearchJobName& name, Partitions partitions,
                                        const SearchPartRequest& request);
  [[nodiscard]] std::string_view gate_error(Partitions partitions) const;
  // Adds the job, or returns the reason why not.
  [[nodiscard]] std::optional<SearchPartAnswer> begin(const SearchJobName& name,
                                                      Partitions partitions,
                                                      const SearchPartRequest& request);
  void schedule(const SearchJobName& name);
  void resume(const SearchJobName& name);
  void run_slice(Job& job);
  void encode_results(Job& job);

  SearchNode node_;
  CatalogCache& catalogs_;
  IndexedBatches batches_;
  std::map<SearchJobName, Job> jobs_;
  uint64_t next_sweep_ns_ = 0;
};

}  // namespace quoris::server
