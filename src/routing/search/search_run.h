// SearchRun: one query, or one EXEC of queries, at the client's node.
//
// It parses the queries by this node's catalog and checks the user's rights. Then it gets partial
// answers from the local replica or from the primaries, which also confirm that catalog. So even an
// error waits for an answer. Last it merges the partial answers. Its methods are those of a Plan.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "routing/plan.h"
#include "routing/search/job_waits.h"
#include "routing/search/part_job.h"
#include "routing/search/protocol.h"
#include "search/engine/answer.h"
#include "search/results/deep_page.h"
#include "server/connection/read_barriers.h"
#include "server/connection/transaction.h"

namespace quoris::search {
class Catalog;
}

namespace quoris::server {

class CatalogCache;

class SearchRun {
 public:
  struct Options {
    bool is_local = false;  // ReplicaReader::prepare() has just returned `ready`
    bool is_exec = false;
  };

  SearchRun(const SearchNode& node, CatalogCache& catalogs, JobWaits& waits, Session& session,
            std::vector<QueuedCommand> commands, Options options);

  [[nodiscard]] Step start(const PlanContext& context);
  [[nodiscard]] Step next(const PlanContext& context, Responses responses);

  void cancel_jobs() { waits_.close(part_.token); }

 private:
  enum class Stage : uint8_t {
    local,
    held,
    ordering,
    statistics,
    parts,
    selecting,
    page,
    sequencer,
    merging
  };

  struct Query {
    std::vector<std::string_view> words{};
    search::Request request{};
    std::string error{};
    std::string statistics{};
    std::vector<search::Partial> partials{};
  };

  struct Sent {
    NodeNumber primary{0};
    std::vector<PartitionIndex> partitions{};
  };

  // What the responses of one round ask for.
  struct Verdict {
    std::string error{};  // in RESP
    bool starts_over = false;
    uint64_t pause_us = 0;
    bool is_working = false;   // a part is running or building
    bool is_prepared = false;  // a part waits for a transaction
  };

  [[nodiscard]] uint64_t now_ns() const;
  [[nodiscard]] bool is_overdue() const;
  [[nodiscard]] Step await_slice();
  template <class Task>
  [[nodiscard]] Result<bool> run_slice(Task& task);
  void parse();

  // --- the local replica
  [[nodiscard]] Step run_local(const PlanContext& context);

  // --- the primaries
  [[nodiscard]] Step ask_primaries(const PlanContext& context);
  void start_over();
  void begin_stage(Stage stage);
  [[nodiscard]] Step send(const PlanContext& context);
  [[nodiscard]] Step collect(const PlanContext& context, Responses responses);
  [[nodiscard]] Step await_jobs(const PlanContext& context);
  [[nodiscard]] Step end_stage(const PlanContext& context);
  [[nodiscard]] Step select_page(const PlanContext& context);
  // Returns a step if the query gives up asking the primaries.
  [[nodiscard]] std::optional<Step> resolve_conflict(const PlanContext& context,
                                                     Responses responses);
  [[nodiscard]] uint64_t sequencer_pause_us() const;
  // Returns true if the response completes its partitions.
  [[nodiscard]] bool judge(const PlanContext& context, NodeNumber primary, const Response& response,
                           Verdict& verdict);
  void add_results(const SearchPartAnswer& answer);
  [[nodiscard]] Step ask_sequencer(const PlanContext& context);
  [[nodiscard]] Step reply_of_sequencer(const Response& response) const;

  // --- the reply
  [[nodiscard]] Step merge();
  [[nodiscard]] Step fail(const PlanContext& context, Responses responses, std::string error);
  // The query's words are invalid afterwards.
  void note_ran(size_t index, bool has_failed, size_t reply_bytes);

  SearchNode node_;
  CatalogCache& catalogs_;
  JobWaits& waits_;
  Session& session_;
  std::vector<QueuedCommand> commands_;
  const Options options_;
  uint64_t began_ns_ = 0;
  uint64_t spent_ns_ = 0;  // in slices, on all nodes
  Stage stage_ = Stage::local;

  std::shared_ptr<const search::Catalog> catalog_;
  std::vector<Query> queries_;
  int64_t timeout_ms_ = 0;

  ReadBarriers::Entry barrier_;
  std::unique_ptr<PartJob> local_job_;
  const bool* is_committed_ = nullptr;

  SearchPartRequest part_;
  std::vector<size_t> asked_;            // the positions of its queries in `queries_`
  std::vector<PartitionIndex> pending_;  // the partitions that the stage still needs
  std::vector<Sent> sent_;               // for each open request
  uint64_t answered_ns_ = 0;             // when a round last had no refusal
  uint32_t conflicts_ = 0;               // with transactions
  uint32_t slices_ = 0;                  // after which a part was still running
  bool has_newer_batch_ = false;         // a part has met one, so the stage must be repeated
  uint64_t pause_end_ns_ = 0;            // if not 0, each round until then pauses the sequencer

  std::unique_ptr<search::DeepPage> page_;
  uint32_t page_conflicts_ = 0;

  size_t merged_ = 0;
  std::unique_ptr<search::Answer> answer_;
  std::string reply_;
  std::vector<RanCommand> ran_;
};

}  // namespace quoris::server
