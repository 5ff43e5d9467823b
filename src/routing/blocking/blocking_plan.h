// BlockingPlan: a blocking command (BLPOP and its like) in a cluster, from its first attempt on.
// It takes the command through the states of a Waiter (waiter.h).
//
// If the attempt finds nothing, the client blocks on its own node, and the plan is suspended until
// RemoteWaits has a filled key for it. A timeout waits for a retry that is in flight, because an
// element that was taken for the client would be lost otherwise.
//
// An attempt that would overtake earlier clients is deferred, and sent again (reporter.h).
//
// A client may hang up while its pop is delayed. So a pop has a deadline, and takes nothing from a
// key that was written later. It is then sent again, if its client is still there.
//
// A command with keys in several slots runs at the sequencer, with all its keys each time. XREAD,
// XREADGROUP and the clients of a large idle pool (worker_pools.h) retry with one key, at that
// key's primary. A pop does so only after reading that the keys before that one are absent.
#pragma once

#include <optional>

#include "routing/blocking/remote_waits.h"

namespace quoris::server {

class Driver;

class BlockingPlan final : public Plan {
 public:
  struct Parts {
    Runtime& runtime;
    Connections& connections;
    Exec& exec;
    Driver& driver;
    RemoteWaits& waits;
  };

  // REQUIRES: the session is not blocked.
  BlockingPlan(const Parts& parts, Session& session, PartitionIndex partition,
               const command::Command& command, std::span<const std::string_view> arguments);

  // If the client blocks, its reply goes here instead of to the end of its output.
  void reply_to(ReplyCallback on_reply) { first_.on_reply = std::move(on_reply); }

  Step start(const PlanContext& context) override;
  Step next(const PlanContext& context, Responses responses) override;
  void cancel() override;

 private:
  using State = Waiter::State;

  // --- before the client blocks
  [[nodiscard]] Step next_unblocked(const PlanContext& context, Responses responses);
  [[nodiscard]] Step attempt(const PlanContext& context);
  [[nodiscard]] Step send_attempt(const PlanContext& context);
  [[nodiscard]] Step on_attempt(const PlanContext& context, const Response& response);
  [[nodiscard]] Step defer(const PlanContext& context, PermitQueue queue);
  [[nodiscard]] Step send_again(const PlanContext& context);
  [[nodiscard]] Step send_deferred(const PlanContext& context, const PermitQueue& queue);
  void end_deferral();
  [[nodiscard]] bool outlasts_hang_up() const;
  [[nodiscard]] Step leave(std::string reply);
  [[nodiscard]] Step block(BlockingAnswer answer);

  // --- afterwards
  // Returns null once the wait has ended.
  [[nodiscard]] Waiter* blocked_waiter();
  // `is_first_filled` says whether the keys before the filled one are absent, once that was read.
  [[nodiscard]] Step retry(const PlanContext& context, Waiter& waiter,
                           std::optional<bool> is_first_filled = {});
  // Returns the ACL's error for the next retry, or nothing.
  [[nodiscard]] std::string refusal_of(const Waiter& waiter);
  // Removes the keys of the next retry from the waiter's list, and returns them.
  [[nodiscard]] std::vector<std::string> take_keys(Waiter& waiter);
  [[nodiscard]] Step on_retry(const PlanContext& context, Waiter& waiter, const Response& response);
  [[nodiscard]] Step serve(std::string reply, bool is_own_error);

  // Returns the deadline for the request that is sent next, or 0 for none.
  [[nodiscard]] int64_t next_deadline_ms(const Waiter& waiter);
  void note_late();

  Runtime& runtime_;
  Connections& connections_;
  Exec& exec_;
  Driver& driver_;
  RemoteWaits& waits_;
  WorkerPools& pools_;
  PermitReporter& reporter_;
  Session& session_;
  uint64_t ticket_;
  Waiter first_;  // moves into the wait table when the client blocks, and stays `blocked` here
  bool is_muted_;
  bool has_met_other_type_ = false;    // in a retry with all keys; further retries name only one
  bool overtakes_ = false;             // its queue has too many deferred commands
  bool had_left_at_deferral_ = false;  // the client had hung up when the command was deferred
  std::optional<PermitQueue> deferred_in_;  // stays set while the command is sent again
  uint64_t backlog_ = 0;
  size_t partitions_;  // when the command was routed
  uint64_t sent_us_ = 0;
  int64_t delay_ms_ = 0;  // allowed for the next request, because the last one was late
  std::optional<uint64_t> queued_us_;
  uint64_t last_ticket_ = 0;  // the node's newest ticket when the attempt was sent
};

}  // namespace quoris::server
