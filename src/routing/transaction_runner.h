// TransactionRunner: the server's part in transactions across partitions.
//
// At the sequencer it makes a run repeatable and revocable: time and random numbers are fixed, and
// all changes, messages and statistics are held back. The Executor runs the requests themselves.
// docs/internals/requests.md, "Transactions".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/env.h"
#include "cluster/member/contract/transactions.h"
#include "routing/footprint_finder.h"
#include "routing/remote_request.h"
#include "server/exec/held_stats.h"
#include "server/exec/pubsub.h"
#include "server/exec/scripts/scripts.h"
#include "server/exec/sequenced_run.h"
#include "server/exec/undo_scope.h"

namespace quoris::server {

class SharedData;

class TransactionRunner final : public member::TransactionRunner {
 public:
  TransactionRunner(Runtime& runtime, Storage& storage, Exec& exec, SharedData& shared);

  void find_footprint(std::string_view content, member::Footprint& footprint) override;
  [[nodiscard]] std::string empty_request() const override;
  [[nodiscard]] uint64_t free_memory() const override;

  [[nodiscard]] member::Refusals on_locked(PartitionIndex partition,
                                           const member::Footprint& keys) override;
  [[nodiscard]] std::string link_state(PartitionIndex partition) override;
  [[nodiscard]] std::vector<uint64_t> watch_tokens(PartitionIndex partition,
                                                   const member::Footprint& keys) override;
  [[nodiscard]] std::string answer_query(std::span<const PartitionIndex> partitions,
                                         std::string_view query) override;
  void on_applied(std::span<const store::Mutation> mutations) override;

  void begin_run(Run run) override;
  void begin_request(uint64_t seed, member::Refusals refusals) override;

  [[nodiscard]] bool was_killed() const override { return run_.was_killed; }

  void end_run(size_t kept) override;
  void on_decided() override;

  [[nodiscard]] bool has_messages() const override { return !messages_.empty(); }

  void publish() override;
  void abandon_messages() override;
  [[nodiscard]] std::string failure_reply(std::string_view content,
                                          member::TransactionFailure failure) const override;

  [[nodiscard]] uint64_t begin_trace(NodeNumber from, std::string_view content) override;
  void trace(uint64_t id, member::TransactionEvent event, uint32_t detail) override;

  [[nodiscard]] std::unique_ptr<member::DelegatedRunner> make_delegated_runner() override;
  void begin_adoption() override;
  void adopt(std::string_view content, std::string_view effects) override;

 private:
  // The random numbers of one request. Secrets come from the node's own generator.
  class RepeatableRng final : public Rng {
   public:
    explicit RepeatableRng(Rng& secrets) : secrets_(secrets) {}

    void seed(uint64_t seed) { state_ = seed; }

    [[nodiscard]] uint64_t next() override;

    void secret_bytes(std::span<std::byte> out) override { secrets_.secret_bytes(out); }

   private:
    Rng& secrets_;
    uint64_t state_ = 0;
  };

  // The state before a request of the run.
  struct Mark {
    size_t messages = 0;
    Scripts::RandomState random;
    store::KeyspaceStats stats;
    HeldStats::Mark reports;
    size_t text_units = 0;
    size_t mutations = 0;
  };

  [[nodiscard]] Mark mark();

  Runtime& runtime_;
  Storage& storage_;
  Exec& exec_;
  SharedData& shared_;
  FootprintFinder footprints_;
  SequencedRun run_;
  std::optional<RepeatableRng> rng_;
  uint64_t salt_ = 0;  // makes the seeds differ between processes
  int64_t time_us_ = 0;
  UndoScope::Savepoint start_;
  std::vector<Mark> marks_;
  std::vector<PubSub::Message> messages_;
  HeldStats reports_{runtime_};
};

}  // namespace quoris::server
