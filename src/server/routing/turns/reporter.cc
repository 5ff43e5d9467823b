#include "server/routing/turns/reporter.h"

#include <algorithm>
#include <vector>

#include "base/field_codec.h"
#include "cluster/member/member.h"
#include "server/connection/connections.h"
#include "server/routing/shared_data.h"
#include "server/runtime/runtime.h"

namespace quoris::server {
namespace {

// Deferred commands are sent again at this interval, in case an offer was lost with its primary.
constexpr uint64_t kDeferralMaxUs = 100'000;

// A queue's deferred commands are all sent again whenever its key runs empty. Hundreds of them
// would delay the pops so much that they find it filled again, and their number would only grow.
constexpr size_t kDeferredPerQueueMax = 16;

}  // namespace

bool TurnReporter::is_supported() const {
  return waits_.shared_.replication().supports(topology::Feature::wait_turns);
}

std::vector<TurnReporter::Waiter> TurnReporter::waiters_of(const TurnQueue& queue,
                                                           uint64_t after) const {
  constexpr size_t kMax = TurnReport::kWaitersMax;
  std::vector<Waiter> waiters;
  waiters.reserve(kMax);
  const WaitKeyView key{queue.database, queue.key, queue.type};
  while (waiters.size() < kMax) {
    const auto next = waits_.next_waiter(key, queue.group, after);
    if (!next) break;
    after = next->ticket;
    const RemoteWaits::Wait& wait = waits_.waits_.at(next->session);
    if (wait.queue.group == queue.group && !wait.is_served && !wait.is_stalled &&
        !waits_.connections_.clients().find(next->session)->is_leaving()) {
      waiters.push_back({{wait.ticket, wait.arrival, wait.count}, next->session});
    }
  }
  const auto found = deferred_.find(queue);
  if (found == deferred_.end()) return waiters;
  for (const auto& [ticket, deferred] : found->second) {
    if (waiters.size() == 2 * kMax) break;
    waiters.push_back({{ticket, deferred.arrival, deferred.count}});
  }
  std::ranges::sort(waiters, {}, &Waiter::ticket);
  waiters.resize(std::min(waiters.size(), kMax));
  return waiters;
}

TurnReport TurnReporter::report_of(const TurnQueue& queue,
                                   const std::vector<Waiter>& waiters) const {
  std::vector<TurnWaiter> listed;
  listed.reserve(waiters.size());
  for (const Waiter& one : waiters) listed.push_back({one.arrival, one.count});
  const PartitionIndex partition{raw(waits_.runtime_.database_of(queue.key))};
  const auto open = open_.lower_bound({partition, 0});
  const bool has_open = open != open_.end() && open->first == partition;
  const auto deferred = deferred_.find(queue);
  return {.queue = queue,
          .node = waits_.runtime_.cluster()->number(),
          .first = waiters.empty() ? kNoArrival : waiters.front().arrival,
          .open_ticket = has_open ? open->second : waits_.last_ticket_ + 1,
          .backlog = deferred == deferred_.end() ? 0 : deferred->second.begin()->second.backlog,
          .waiters = std::move(listed)};
}

// --- requests -----------------------------------------------------------------------------------

TurnRequest TurnReporter::begin_attempt(PartitionIndex partition, uint64_t ticket) {
  open_.emplace(partition, ticket);
  return {.ticket = ticket, .newest = waits_.arbiter_.newest()};
}

TurnRequest TurnReporter::request_of(const TurnQueue& queue, Client client, uint64_t after) const {
  const std::vector<Waiter> waiters = waiters_of(queue, after);
  const size_t next = !waiters.empty() && waiters.front().ticket == client.ticket ? 1 : 0;
  return {.ticket = client.ticket,
          .arrival = client.arrival,
          .report = report_of(queue, waiters),
          .next = next < waiters.size() ? waiters[next].arrival : kNoArrival};
}

TurnRequest TurnReporter::for_deferred(const TurnQueue& queue, Client client) const {
  return request_of(queue, client, 0);
}

TurnRequest TurnReporter::for_retry(const TurnQueue& queue, Client client, bool is_stalled) const {
  // In these cases the earlier clients are served or stalled, and there may be thousands.
  return request_of(queue, client, is_stalled || waits_.is_serving_ ? client.ticket - 1 : 0);
}

TurnRequest TurnReporter::for_poll(const TurnQueue& queue) const {
  TurnRequest request = request_of(queue, {.ticket = 0}, 0);
  request.arrival = std::max(request.next, kEarliestArrival);
  return request;
}

// --- deferred commands --------------------------------------------------------------------------

std::function<void()>* TurnReporter::defer(const TurnQueue& queue, Client client,
                                           uint64_t backlog) {
  std::map<uint64_t, Deferred>& commands = deferred_[queue];
  // During a pause, the command could not be sent instead.
  if (commands.size() >= kDeferredPerQueueMax &&
      !waits_.runtime_.gate().holds(GateAction::retry_blocked)) {
    return nullptr;
  }
  if (!std::exchange(is_resume_scheduled_, true)) {
    static_cast<void>(waits_.runtime_.env().timers.schedule(kDeferralMaxUs, [this] {
      is_resume_scheduled_ = false;
      std::vector<TurnQueue> queues;
      queues.reserve(deferred_.size());
      for (const auto& one : deferred_) queues.push_back(one.first);
      for (const TurnQueue& one : queues) resume(one);
    }));
  }
  Deferred& deferred = commands[client.ticket];
  deferred = {.arrival = client.arrival, .count = client.count, .backlog = backlog};
  return &deferred.resume;
}

void TurnReporter::end_deferral(const TurnQueue& queue, uint64_t ticket) {
  const auto found = deferred_.find(queue);
  found->second.erase(ticket);
  if (found->second.empty()) deferred_.erase(found);
  report_later(queue);
}

void TurnReporter::resume(const TurnQueue& queue, uint64_t last_ticket) {
  const auto found = deferred_.find(queue);
  if (found == deferred_.end()) return;
  std::vector<std::function<void()>> callbacks;
  for (auto& [ticket, deferred] : found->second) {
    if (ticket > last_ticket) break;
    if (deferred.resume) callbacks.push_back(std::exchange(deferred.resume, nullptr));
  }
  for (const auto& callback : callbacks) callback();
}

// --- notifications ------------------------------------------------------------------------------

void TurnReporter::send_reports() {
  if (unreported_.empty()) return;
  const auto& partitions = waits_.runtime_.cluster()->map().partitions;
  for (const TurnQueue& queue : std::exchange(unreported_, {})) {
    const size_t partition = raw(waits_.runtime_.database_of(queue.key));
    if (!is_supported() || partition >= partitions.size()) continue;
    const TurnReport report = report_of(queue, waiters_of(queue));
    // The primary forgets this node, so the next client that waits across partitions must poll.
    if (report.first == kNoArrival) waits_.watched_.erase({queue.database, queue.key, queue.type});
    const NodeNumber primary = partitions[partition].primary.node;
    if (primary == NodeNumber{0}) continue;
    waits_.shared_.replication().notify(primary, {.kind = member::Notification::Kind::turn_report,
                                                  .subject = {},
                                                  .text = encode_fields(report)});
  }
}

void TurnReporter::take_turns(const TurnOffer& offer, const std::vector<Waiter>& waiters) {
  const TurnQueue& queue = offer.queue;
  for (const Waiter& waiter : waiters) {
    if (waiter.arrival > std::max(offer.first, offer.last)) return;
    if (!waiter.blocked) {
      resume(queue, waiter.ticket);
    } else if (waits_.waits_.all().contains(*waiter.blocked)) {
      RemoteWaits::Wait& wait = waits_.waits_.at(*waiter.blocked);
      wait.is_in_window = true;
      const RemoteWaits::QueueId blocked = wait.queue;
      waits_.wake_queue(queue.key, blocked, waiter.ticket - 1);
    }
  }
}

void TurnReporter::on_offer(const TurnOffer& offer) {
  const TurnQueue& queue = offer.queue;
  if (offer.first == kNoArrival) return resume(queue);
  const std::vector<Waiter> waiters = waiters_of(queue);
  const Waiter first = waiters.empty() ? Waiter() : waiters.front();
  // The offer may be for a client whose first attempt is still unanswered.
  if (first.arrival == kNoArrival) waits_.woken_ticket(queue.key) = waits_.last_ticket_;
  if (first.arrival == kNoArrival || first.arrival > offer.first) return report_later(queue);
  if (offer.last != kNoArrival) return take_turns(offer, waiters);
  if (!first.blocked) return resume(queue, first.ticket);
  RemoteWaits::Wait& wait = waits_.waits_.at(*first.blocked);
  if (first.arrival < offer.first) wait.has_next_turn = true;
  const RemoteWaits::QueueId blocked = wait.queue;
  waits_.wake_queue(queue.key, blocked, first.ticket - 1);
}

}  // namespace quoris::server
