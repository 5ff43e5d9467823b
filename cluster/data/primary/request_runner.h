// RequestRunner: runs requests at the primary, exactly once, and replicates what they change.
//
// A retry is first looked up, and is answered without running if an earlier attempt has survived.
// The changes of a retryable request are sent when it has ended, because they carry its reply.
// Every reply goes to the ReplyGate.
// docs/internals/protocol.md, "Changes", and requests.md, "Exactly once".
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/data/primary/reply_gate.h"
#include "cluster/member/contract/segment.h"

namespace quoris::data {

using member::LocalRun;

class RequestRunner {
 public:
  RequestRunner(Context& context, PartitionIndex index, Replica& replica,
                const topology::Partition& entry, Progress& progress, ReplyGate& gate,
                ReadRepair& read_repair)
      : context_(context),
        index_(index),
        replica_(replica),
        entry_(entry),
        progress_(progress),
        gate_(gate),
        read_repair_(read_repair) {}

  void run(NodeNumber from, const Request& request);
  // Applies a hint. `hint.id` is its version, and `hint.content` its batch of mutations.
  void run_hint(NodeNumber from, const Request& hint);

  // Returns true if the reply of a command that ran in place may leave. `now_us` is after the run.
  [[nodiscard]] bool is_settled(const LocalRun& run, uint64_t now_us);
  // REQUIRES: the command has just run.
  [[nodiscard]] member::RunResult result_of(const LocalRun& run) const;
  // Sends the coordinator an empty answer to `id` once the run has met its consistency level.
  void await(const member::RunResult& result, uint64_t id);

  [[nodiscard]] bool has_redirects() const { return !redirected_.empty(); }

  // Forgets the redirects of a node that has restarted.
  void on_restart(NodeNumber node);

  // --- for the sequencer, which runs its requests itself. All REQUIRE: request.retry -------------
  // Returns true if the request is a retry that must not run. It is then answered.
  [[nodiscard]] bool answer_from_table(NodeNumber from, const Request& request);
  // Makes the partition's next change carry the reply.
  void attach_result(NodeNumber from, const Request& request, std::string_view reply);
  // Keeps the reply of a request that changed nothing, for its connection's next change to carry.
  void keep_reply(NodeNumber from, const Request& request, std::string_view reply);

  // Replicates a change that a command, expiry or eviction has made on this node.
  // A large `batch` is the outbox's encoding().
  void on_change(std::string_view batch);

 private:
  [[nodiscard]] uint64_t count() const { return replica_.state().position.count; }

  [[nodiscard]] ReplyGate::Condition condition_of(const LocalRun& run) const;
  // Removes the map check from the condition of a request that changed nothing, if it needs none.
  void spare_map_check(NodeNumber from, const Request& request,
                       ReplyGate::Condition& condition) const;
  [[nodiscard]] ResultTable::Found look_up(const Origin& origin, const Request& request,
                                           const Lookup& lookup);
  void answer_retry(NodeNumber from, const Request& request, const ResultTable::Found& found);
  // Returns true if the request was sent behind a redirected script that is still open.
  [[nodiscard]] bool follows_redirect(NodeNumber from, const Request& request);
  void redirect(NodeNumber from, const Request& request);
  // Sends the changes of the request that has just run. The last one carries `results`, if given.
  void send_held_changes(const Results* results);
  void send_commit(uint64_t count, std::string_view batch);
  void record(const Origin& origin, const Request& request, std::string_view reply);
  // `large` replaces `batch` unless it is null.
  void send_change(uint64_t count, std::string_view batch, const SharedBytes& large,
                   const Results* results);

  Context& context_;
  PartitionIndex index_;
  Replica& replica_;
  const topology::Partition& entry_;
  Progress& progress_;
  ReplyGate& gate_;
  ReadRepair& read_repair_;
  bool holds_changes_ = false;  // true while a retryable request runs
  size_t last_change_bytes_ = 0;
  std::vector<Results> attached_;
  // The id of the latest redirected request, by node and connection.
  std::map<std::pair<NodeNumber, uint64_t>, uint64_t> redirected_;
};

}  // namespace quoris::data
