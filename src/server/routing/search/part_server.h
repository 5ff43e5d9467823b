// PartServer: the primary's side of a search. Each request runs one slice of a job.
//
// Between two requests the job is parked under its sender's token. Losing it only costs time.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <tuple>

#include "server/routing/search/indexed_batches.h"
#include "server/routing/search/part_job.h"
#include "server/routing/search/protocol.h"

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

  // Drops the jobs that their senders have given up.
  void drop_idle_jobs();

  [[nodiscard]] size_t jobs() const { return parked_.size(); }

  [[nodiscard]] IndexedBatches& batches() { return batches_; }

 private:
  using JobName = std::tuple<NodeNumber, BootNumber, uint64_t>;

  struct Parked {
    PartJob job;
    uint64_t used_ns = 0;
  };

  [[nodiscard]] SearchPartAnswer answer(const JobName& name, Partitions partitions,
                                        const SearchPartRequest& request);
  [[nodiscard]] std::string_view gate_error(Partitions partitions) const;
  [[nodiscard]] SearchPartAnswer begin(const JobName& name, Partitions partitions,
                                       const SearchPartRequest& request);
  [[nodiscard]] SearchPartAnswer run(const JobName& name, PartJob job,
                                     const SearchPartRequest& request);

  SearchNode node_;
  CatalogCache& catalogs_;
  IndexedBatches batches_;
  std::map<JobName, Parked> parked_;
  uint64_t next_sweep_ns_ = 0;
};

}  // namespace quoris::server
