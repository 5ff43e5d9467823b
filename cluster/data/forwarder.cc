#include "cluster/data/forwarder.h"

#include <utility>

#include "base/fault_point.h"
#include "base/invariant.h"
#include "cluster/data/offers.h"
#include "cluster/data/slow_moves.h"

namespace quoris::data {

namespace {

// Replicas are asked for a read only if its primary has been silent for this long. A primary that
// is merely slow answers by itself.
constexpr uint64_t kReadSilentUs = 80'000;

}  // namespace

std::optional<bool> Forwarder::keeps_results(NodeNumber node) const {
  if (node == around_.self()) return true;
  const Peers::Peer* peer = around_.peers().find(node);
  if (peer == nullptr || !peer->is_heard) return std::nullopt;
  return peer->is_after_first_release;
}

bool Forwarder::has_offered(PartitionIndex partition) {
  return around_.offers().offer_for(partition);
}

uint64_t Forwarder::send(NodeNumber to, Request request) {
  const Where where = request.where;
  // No request overtakes a hint.
  QUORIS_PEER_INVARIANT(around_.offers().owed().are_offered(where.partition, where.epoch));
  around_.tell(LogTopic::replication, "partition {}: request {} goes to node {}, epoch {}",
               raw(where.partition), request.id, raw(to), raw(where.epoch));
  if (to == around_.self()) {
    const uint64_t id = request.id;
    around_.mailbox().requests.emplace_back(std::move(request));
    return id;
  }
  kept_values_.tell(to);
  if (request.retry) {
    around_.peers().send(to, RetryableRequest{std::move(request)});
  } else {
    around_.peers().send(to, std::move(request));
  }
  return around_.peers().at(to).pipe.last_added();
}

bool Forwarder::take_back(PartitionIndex partition, const topology::Primary& executor,
                          uint64_t position) {
  if (executor.node == around_.self()) {
    const auto is_it = [position](const auto& own) {
      const Request* request = std::get_if<Request>(&own);
      return request != nullptr && request->id == position;
    };
    return std::erase_if(around_.mailbox().requests, is_it) > 0 ||
           admission_.cancel(executor.node, {.partition = partition, .ids = {position}}) > 0;
  }
  // The pipe to a removed member is gone, and with it what the positions meant.
  const bool is_known = around_.peers().find(executor.node) != nullptr &&
                        around_.map().find(executor.node) != nullptr;
  if (!is_known) return false;
  Peers::Peer& peer = around_.peers().at(executor.node);
  return executor.boot == peer.boot ? peer.pipe.withdraw(position)
                                    : position > peer.pipe.last_sent_before_restart();
}

// On this node take_back() has dropped what waited.
void Forwarder::cancel(NodeNumber at, Cancellation cancellation) {
  if (around_.peers().is_after_first_release(at)) around_.peers().send(at, std::move(cancellation));
}

void Forwarder::ask_copies(CopyQuestion question) {
  const topology::Partition& asked = around_.map().partitions[raw(question.where.partition)];
  const bool is_early = QUORIS_LIMIT(kEarlyAgreementPoint, false, true) || is_slow_move(asked);
  if (!is_early && !around_.is_silent(question.where.partition, kReadSilentUs)) return;
  for (const topology::Member& member : around_.map().members) {
    const NodeNumber node = member.number;
    if (!topology::contains(asked.replicas, node) && !topology::contains(asked.future, node)) {
      continue;
    }
    if (node == around_.self()) {
      around_.mailbox().requests.emplace_back(question);
    } else if (around_.peers().is_linked(node) && around_.peers().has_heard(node)) {
      around_.peers().send(node, question);
    }
  }
}

}  // namespace quoris::data
