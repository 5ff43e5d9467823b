// PartJob: runs queries on some of this node's partitions, and applies the cluster's expiry rules.
//
// One query runs in slices. Several run to their end at once, so that they show the same moment.
#pragma once

#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "routing/search/protocol.h"
#include "routing/search/search_service.h"
#include "search/engine/part.h"

namespace quoris::server {

class PartJob {
 public:
  using Partitions = std::span<const PartitionIndex>;

  struct Options {
    // The job changes no key. It declines if it would have to decide on expiry, or await a build.
    bool is_local_read = false;
  };

  struct Query {
    search::Request request;
    search::Part part;
  };

  PartJob(const SearchNode& node, Partitions partitions, Options options);

  void add(const search::Request& request, search::JobOptions options);

  // Returns true if the job covers exactly these partitions, and none has entered a new epoch.
  [[nodiscard]] bool is_valid_for(Partitions partitions) const;

  // Returns `running` or `building` if it is to be called again, and else `done` or `declined`.
  [[nodiscard]] SearchPartState run();

  // Returns one result per query. REQUIRES: run() has returned `done`.
  [[nodiscard]] std::vector<Result<search::Partial>> take() { return std::move(results_); }

  [[nodiscard]] Partitions partitions() const { return partitions_; }

  [[nodiscard]] std::span<const Query> queries() const { return queries_; }

 private:
  [[nodiscard]] uint64_t sum_epochs() const;
  void remove_expired(const search::Schema& schema);
  [[nodiscard]] bool is_better_at_primary() const;
  [[nodiscard]] SearchPartState note_state(Query& query, const Result<search::PartState>& state);
  [[nodiscard]] SearchPartState run_all();
  [[nodiscard]] bool depends_on_expiry() const;

  SearchNode node_;
  Options options_;
  std::vector<PartitionIndex> partitions_;
  uint32_t partition_count_;
  uint64_t epochs_;  // their sum, which grows with each new epoch
  search::Scope scope_;
  std::vector<Query> queries_;
  std::vector<Result<search::Partial>> results_;
};

}  // namespace quoris::server
