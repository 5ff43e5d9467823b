// TransactionRunner: the server's part in transactions across partitions.
//
// At the sequencer it makes a run repeatable and revocable: time and random numbers are fixed, and
// all changes and messages are held back and undone. The Executor runs the requests themselves.
// docs/protocol.md, "Transactions".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/env.h"
#include "cluster/member/contract/transactions.h"
#include "server/exec/pubsub.h"
#include "server/exec/scripts/scripts.h"
#include "server/exec/sequenced_run.h"
#include "server/exec/undo_scope.h"
#include "server/routing/remote_request.h"

namespace quoris::server {

class TransactionRunner final : public member::TransactionRunner {
 public:
  TransactionRunner(Runtime& runtime, Storage& storage, Exec& exec)
      : runtime_(runtime), storage_(storage), exec_(exec) {}

  void find_footprint(std::string_view content, member::Footprint& footprint) override;
  [[nodiscard]] std::string empty_request() const override;

  [[nodiscard]] member::Refusals on_locked(PartitionIndex partition,
                                           const member::Footprint& keys) override;
  void on_applied(std::span<const store::Mutation> mutations) override;

  [[nodiscard]] bool is_supported() const override;
  void begin_run(Run run) override;
  void begin_request(uint64_t seed) override;

  [[nodiscard]] bool was_killed() const override { return run_.was_killed; }

  void end_run(size_t kept) override;
  void publish() override;
  [[nodiscard]] std::string failure_reply(std::string_view content,
                                          member::TransactionFailure failure) const override;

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
  };

  [[nodiscard]] Mark mark();
  // Adds the keys of the command in words_.
  void add_command(DbIndex database, member::Footprint& footprint) const;

  Runtime& runtime_;
  Storage& storage_;
  Exec& exec_;
  std::vector<std::string_view> words_;
  SequencedRun run_;
  std::optional<RepeatableRng> rng_;
  uint64_t salt_ = 0;  // makes the seeds differ between processes
  int64_t time_us_ = 0;
  UndoScope::Savepoint start_;
  std::vector<Mark> marks_;
  std::vector<PubSub::Message> messages_;
};

}  // namespace quoris::server
