#include "server/connection/backpressure.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "server/connection/session.h"

namespace quoris::server {

namespace {

// A request costs its size in bytes, but at least the minimum of its kind. A larger window keeps a
// slow link fuller. A smaller one shortens the queues in which a light client's request waits.
constexpr size_t kWindowBytes = size_t{32} << 20;
constexpr size_t kCommandCostMin = kWindowBytes / 8192;
constexpr size_t kScriptCostMin = kWindowBytes / 2048;
constexpr size_t kTransactionCostMin = kWindowBytes / 1024;

// What a client may use of a full window, so that its replies still share a write to the socket.
constexpr size_t kWindowShareMin = 16 * kCommandCostMin;

size_t request_window_bytes() {
  return QUORIS_LIMIT("overload: a tiny window", kWindowBytes, kWindowShareMin);
}

}  // namespace

void Backpressure::set_memory_limit(size_t bytes) {
  cost_per_byte_ = (kWindowBytes + bytes - 1) / bytes;
}

size_t Backpressure::open_request(const member::Command& command) {
  size_t cost = command.runs_script ? kScriptCostMin : kCommandCostMin;
  // Any other command that goes to the sequencer runs at its primary.
  const bool is_sequenced_script = command.runs_script && command.order.is_strict &&
                                   command.order.sequencing != member::Sequencing::never;
  if (is_sequenced_script || replication_.requests().is_transaction(command)) {
    cost = kTransactionCostMin;
  }
  cost = std::max(cost, command.content.size() * cost_per_byte_);
  ++open_requests_;
  window_used_ += cost;
  command_cost_ += cost;
  return cost;
}

size_t Backpressure::open_segment(Session& session, size_t commands, size_t scripts, size_t bytes) {
  if (bytes >= ReplyQueue::kChargedMin) replies_.charge(session, bytes);
  const size_t cost = std::max((commands - scripts) * kCommandCostMin + scripts * kScriptCostMin,
                               bytes * cost_per_byte_);
  open_requests_ += commands;
  window_used_ += cost;
  command_cost_ = cost / commands;
  enforce_window(session);
  return cost;
}

// In enforce_window(), a command counts twice: in the window, and in its client's use.
size_t Backpressure::room_for(const Session& session) const {
  const auto left = [](size_t limit, size_t used) { return limit - std::min(limit, used); };
  const size_t used = session.open_slots() * kCommandCostMin;
  const size_t bytes =
      std::max(left(kWindowShareMin, used), left(request_window_bytes(), window_used_ + used) / 2);
  return std::min(bytes / kCommandCostMin, left(ReplyQueue::kOpenSlotsMax, session.open_slots()));
}

void Backpressure::enforce_window(Session& session) {
  // An estimate, which takes the client's earlier commands to be like its last one.
  const size_t used =
      std::min(window_used_, session.open_slots() * std::exchange(command_cost_, 0));
  if (used < kWindowShareMin || window_used_ + used < request_window_bytes()) [[likely]]
    return;
  // The REPLICAOF link can't slow its source down, and would only fall behind.
  if (session.is_waiting() || session.policy.is_preadmitted) return;
  if (QUORIS_PLANTED("overload: a full window pauses no client")) return;
  QUORIS_REACHED("server: the window pauses a client");
  ++pauses_;
  replies_.hold(session);
}

void Backpressure::stop_publisher(Session& session) {
  QUORIS_REACHED("server: a publisher waits for a link");
  stopped_.push_back(replies_.open_slot(session));
  replies_.hold(session);
}

void Backpressure::stop_killed(Session& session) {
  if (!replication_.has_begun()) return;
  replication_.requests().fail_held(raw(session.id()), member::Held::suffix);
}

void Backpressure::forget(Session& session) {
  if (!replication_.has_begun()) return;
  const ReplyQueue* const queue = session.output().queue.get();
  replication_.requests().forget(raw(session.id()), queue != nullptr && queue->open_slots() > 1);
}

void Backpressure::begin_commands() {
  // Discard congestion caused by expiry and forwarded commands: no local client is responsible.
  static_cast<void>(replication_.take_congested_notification());
  command_cost_ = 0;
  if (stopped_.empty() || replication_.has_congested_link()) return;
  for (const SlotId slot : std::exchange(stopped_, {})) replies_.fill(slot, std::string_view());
}

}  // namespace quoris::server
