#include "cluster/data/coordinator/connection_order.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/hints/hint_delivery.h"
#include "cluster/data/request_faults.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

namespace {

constexpr uint64_t kAfterAllRequests = std::numeric_limits<uint64_t>::max();

// At this size the set of redirected scripts starts again. Each is then redirected once more.
constexpr size_t kRedirectedScriptsMax = 10'000;

}  // namespace

// --- submitting ---------------------------------------------------------------------------------

bool ConnectionOrder::has_transaction(uint64_t connection) const {
  return (!connections_.empty() && connections_.contains(connection)) ||
         coordinator_->has_lane(sequencer(), connection);
}

bool ConnectionOrder::delays(uint64_t connection) const {
  if (QUORIS_PLANTED("transactions: a command overtakes its connection's transaction"))
    return false;
  if (has_transaction(connection)) return true;
  if (unsettled_.empty() || !coordinator_->is_unsettled(sequencer())) return false;
  const auto unsettled = unsettled_.find(connection);
  return unsettled != unsettled_.end() && unsettled->second.partitions.contains(sequencer());
}

void ConnectionOrder::choose_route(Command& command) const {
  if (is_for_sequencer(command)) command.partition = sequencer();
}

void ConnectionOrder::submit(Command&& command, Ended&& ended) {
  const uint64_t connection = command.connection;
  choose_route(command);
  if (command.script != 0 || command.partition == sequencer()) QUORIS_REACHED(kSequencerUsed);
  const bool waits = command.partition != sequencer()
                         ? delays(connection)
                         : connections_.contains(connection) || unsettled_.contains(connection) ||
                               !predecessors(connection, true, kAfterAllRequests).empty();
  if (!waits) [[likely]] {
    return coordinator_->submit(std::move(command), std::move(ended));
  }
  connections_[connection].held.push_back({std::move(command), std::move(ended)});
}

void ConnectionOrder::note_unsettled(PartitionIndex partition, uint64_t connection) {
  if (QUORIS_PLANTED("transactions: hints and uncertain writes are not awaited")) return;
  Unsettled& unsettled = unsettled_[connection];
  unsettled.partitions.insert(partition);
  unsettled.noted_us = 0;
}

void ConnectionOrder::on_parked(const OpenRequest& request) {
  note_redirected(request.command.script);
  Connection& connection = connections_[request.command.connection];
  connection.parked.insert(request.id);
  // Stop waiting for the rest of its lane, which can't end before the redirect.
  std::erase_if(connection.awaited, [&](uint64_t id) {
    return id >= request.id && coordinator_->partition_of(id) == request.command.partition;
  });
}

void ConnectionOrder::note_redirected(uint64_t script) {
  if (scripts_.size() >= kRedirectedScriptsMax) scripts_.clear();
  scripts_.insert(script);
}

// --- waiting ------------------------------------------------------------------------------------

std::vector<uint64_t> ConnectionOrder::predecessors(uint64_t connection, bool is_transaction,
                                                    uint64_t before) const {
  if (!is_transaction) return coordinator_->open_transactions(connection);
  if (QUORIS_PLANTED("transactions: a transaction overtakes its connection's commands")) return {};
  std::vector<uint64_t> ids = coordinator_->open_commands(connection);
  std::erase_if(ids, [before](uint64_t id) { return id >= before; });
  return ids;
}

bool ConnectionOrder::is_unsettled(PartitionIndex partition) const {
  return coordinator_->is_unsettled(partition) ||
         (partition != sequencer() && context_.hint_delivery().hints().size() > 0);
}

bool ConnectionOrder::send_probes(uint64_t connection, bool is_transaction) {
  const auto unsettled = unsettled_.find(connection);
  if (unsettled == unsettled_.end()) return false;
  std::vector<PartitionIndex> probed;
  std::erase_if(unsettled->second.partitions, [&](PartitionIndex partition) {
    if ((partition == sequencer()) == is_transaction) return false;
    if (is_unsettled(partition)) probed.push_back(partition);
    return true;
  });
  if (unsettled->second.partitions.empty()) unsettled_.erase(unsettled);
  for (const PartitionIndex partition : probed) {
    QUORIS_REACHED("data: a probe settles a hint or an uncertain write");
    coordinator_->submit({.connection = connection,
                          .partition = partition,
                          .is_read = true,
                          .content = context_.transactions().empty_request()},
                         [this, connection, partition](Outcome outcome, std::string&& /*reply*/) {
                           if (outcome == Outcome::done) return;
                           note_unsettled(partition, connection);
                           connections_[connection].has_probe_failed = true;
                         });
    connections_[connection].awaited.push_back(coordinator_->last_id());
  }
  return !probed.empty();
}

bool ConnectionOrder::step(uint64_t id, Connection& connection) {
  std::vector<uint64_t>& awaited = connection.awaited;
  while (!awaited.empty() && !coordinator_->partition_of(awaited.back())) awaited.pop_back();
  if (!awaited.empty()) return false;
  const bool is_parked = !connection.parked.empty();
  if (!is_parked && connection.held.empty()) return false;
  // Another call of the same script may have been redirected while this one waited.
  if (!is_parked) choose_route(connection.held.front().command);
  const uint64_t parked = is_parked ? *connection.parked.begin() : kAfterAllRequests;
  // The primary refuses the lane's later requests only while it believes that the script is open.
  // One that is still in flight when the script ends could run, or be refused, out of order.
  if (is_parked && coordinator_->has_sent_successor(parked) &&
      !QUORIS_PLANTED("transactions: a redirect doesn't wait for requests in flight")) {
    QUORIS_REACHED("data: a redirect waits for a request in flight");
    return false;
  }
  const bool is_transaction = is_parked || connection.held.front().command.partition == sequencer();
  const bool has_failed = std::exchange(connection.has_probe_failed, false);
  if (!has_failed) {
    awaited = predecessors(id, is_transaction, parked);
    if (!awaited.empty()) return false;
    // A probe can't pass a parked request in its lane. Its own redirect was a confirmed answer.
    if (is_parked) forget_parked_partitions(id, connection);
    if (send_probes(id, is_transaction)) return false;
  }
  if (is_parked) {
    connection.parked.erase(parked);
    awaited.push_back(parked);
    if (has_failed) {
      coordinator_->end_parked(parked, Outcome::refused, {});
    } else {
      coordinator_->redirect(parked);
    }
    return true;
  }
  Held next = std::move(connection.held.front());
  connection.held.pop_front();
  if (has_failed) {
    next.ended(Outcome::refused, {});
  } else {
    coordinator_->submit(std::move(next.command), std::move(next.ended));
  }
  return true;
}

void ConnectionOrder::forget_parked_partitions(uint64_t id, const Connection& connection) {
  const auto unsettled = unsettled_.find(id);
  if (unsettled == unsettled_.end()) return;
  for (const uint64_t parked : connection.parked) {
    if (const auto partition = coordinator_->partition_of(parked)) {
      unsettled->second.partitions.erase(*partition);
    }
  }
}

void ConnectionOrder::advance() {
  for (auto next = connections_.begin(); next != connections_.end();) {
    Connection& connection = next->second;
    while (step(next->first, connection)) {
    }
    const bool is_idle =
        connection.held.empty() && connection.parked.empty() && connection.awaited.empty();
    next = is_idle ? connections_.erase(next) : std::next(next);
  }
}

void ConnectionOrder::prune() {
  const uint64_t now_us = context_.now_us();
  const bool has_hints = context_.hint_delivery().hints().size() > 0;
  for (auto next = unsettled_.begin(); next != unsettled_.end();) {
    Unsettled& unsettled = next->second;
    if (unsettled.noted_us == 0) unsettled.noted_us = now_us;
    std::erase_if(unsettled.partitions, [this](PartitionIndex one) { return !is_unsettled(one); });
    const bool is_old = now_us > unsettled.noted_us + member::timing().uncertain_write_ttl_us;
    const bool is_over = unsettled.partitions.empty() || (is_old && !has_hints);
    next = is_over ? unsettled_.erase(next) : std::next(next);
  }
}

}  // namespace quoris::data
