#include "cluster/data/coordinator/coordinator.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "base/fault_point.h"
#include "base/invariant.h"
#include "base/large_bytes.h"
#include "base/planted.h"
#include "cluster/data/request_faults.h"
#include "cluster/data/slow_moves.h"
#include "cluster/data/watcher.h"
#include "cluster/member/contract/keyless_read.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

namespace {

constexpr uint8_t kFailoversMax = 2;

// The floor (the lowest open request id) usually travels with the next request. After a reply of
// this size it is sent at once, so that idle partitions' result tables can drop the reply.
constexpr size_t kLargeReplyBytes = 2048;

// Returns true if a later request of the same lane has ended, and may have run.
bool is_passed(const OpenRequest& request) {
  return request.attempt > 0 && request.id < request.lane->executed;
}

// Returns true if the request's own write, or a later request of its lane, may have run.
bool has_history(const OpenRequest& request) {
  return request.id <= request.lane->written || is_passed(request);
}

bool is_batched(const OpenRequest& request) { return !request.command.batched.empty(); }

// Returns true if the request was refused while its predecessor still waits at the primary. Sending
// it before that one has ended would only add work to an overloaded node.
bool awaits_room(const OpenRequest& request) {
  const OpenRequest* const previous = request.previous;
  return request.not_before_us != 0 && previous != nullptr && previous->is_sent() &&
         previous->sent_us <= request.sent_us;
}

// A retried pop may have to block. So it goes alone: after the earlier requests of its lane have
// ended, and before any later one is sent.
bool is_held_by_pop(const OpenRequest& request) {
  if (request.previous == nullptr) return false;
  return request.is_retried_pop() || (request.previous->is_retried_pop() &&
                                      !QUORIS_PLANTED("segments: entries overtake a retried pop"));
}

OpenRequest* first_of(const Lane* lane) { return lane == nullptr ? nullptr : lane->first; }

template <class Predicate>
bool has_any(const Lane* lane, const Predicate& matches) {
  for (const OpenRequest* one = first_of(lane); one != nullptr; one = one->next) {
    if (matches(*one)) return true;
  }
  return false;
}

// Records in the lane that the request has ended and may have run.
void note_executed(const OpenRequest& request) {
  Lane& lane = *request.lane;
  lane.executed = std::max(lane.executed, request.id);
  if (!request.command.is_read) lane.written = std::max(lane.written, request.id);
  if (lane.unsent == 0) return;
  // This request has overtaken the earlier ones that were refused, so forbid them to run.
  for (OpenRequest* earlier = request.previous; earlier != nullptr; earlier = earlier->previous) {
    const bool is_refused = earlier->state() == Attempt::queued || earlier->is_parked();
    if (is_refused && earlier->attempt > 0) earlier->may_run = false;
  }
}

// Returns the id under which a primary keeps the request's last reply.
uint64_t id_of_result(const OpenRequest& request) {
  const bool has_one_result = request.command.bundle != nullptr &&
                              !QUORIS_PLANTED("bundles: a change carries no earlier bundle");
  return has_one_result ? request.id : request.last_id();
}

Level level_of(const Command& command) { return command.is_read ? command.read : command.write; }

}  // namespace

// --- requests -----------------------------------------------------------------------------------

void Coordinator::submit(Command&& command, Ended&& ended) {
  set_timeout(command);
  const uint32_t ids = command.bundle == nullptr ? 1 : command.bundle->size();
  OpenRequest& request = lanes_.add(std::move(command), std::move(ended), ids);
  uint64_t now_us = std::exchange(request.command.now_us, 0);
  if (now_us == 0) now_us = delegate_.now_us();
  request.held_us = delegate_.busy_us();
  request.due_us = now_us - request.held_us + request.command.timeout_us;
  if (is_late_write(request.id, request.command.is_read)) request.due_us = now_us - request.held_us;
  request.replicas_asked_us = now_us;
  Lane& lane = *request.lane;
  const topology::Partition* entry =
      FaultPoints::installed != nullptr ? delegate_.entry(request.command.partition) : nullptr;
  const bool is_early =
      QUORIS_FAULT_POINT(kEarlyAgreementPoint) || (entry != nullptr && is_slow_move(*entry));
  // Under fault injection, delay the send so that the replicas can answer before the primary.
  if (is_early && may_agree(lane)) request.not_before_us = now_us + member::timing().retry_delay_us;
  if (request.command.content.size() > kLargeItemBytes && !is_batched(request)) [[unlikely]] {
    request.not_before_us = UINT64_MAX;
    large_requests_.push_back(request.id);
  }
  pump(lane, now_us);
  // A batched read is never sent later, because its connection's next one could overtake it.
  if (is_batched(request) && !request.is_sent()) request.lower(Demand::given_up);
  if (is_early) ask_replicas(*lane.first, now_us);
}

void Coordinator::send_large_requests() {
  for (const uint64_t id : std::exchange(large_requests_, {})) {
    OpenRequest* const request = lanes_.find(id);
    if (request == nullptr) continue;
    request->not_before_us = 0;
    pump(*request->lane);
  }
}

std::string* Coordinator::content_of(uint64_t id) {
  OpenRequest* const request = lanes_.find(id);
  return request == nullptr ? nullptr : &request->command.content;
}

bool Coordinator::is_open_write(uint64_t id) {
  const OpenRequest* const request = lanes_.find(id);
  return request != nullptr && !request->command.is_read;
}

Coordinator::Order Coordinator::order_of(PartitionIndex partition, uint64_t connection,
                                         Epoch epoch) const {
  const Lane* const lane = lanes_.find(partition, connection);
  if (lane == nullptr) return Order::first;
  // Checking the lane's ends is enough: a command runs locally only behind others that did.
  const bool is_in_place = lane->unsent == 0 && lane->last->waits_in_place() &&
                           lane->last->epoch == epoch && lane->first->waits_in_place();
  return is_in_place ? Order::behind : Order::blocked;
}

// Tracks a command that ran locally. Only a retry starts its deadline; ReplyGate times the rest.
uint64_t Coordinator::adopt(Command&& command, const InPlaceRun& run, bool has_changed,
                            Ended&& ended) {
  set_timeout(command);
  OpenRequest& request = lanes_.add(std::move(command), std::move(ended));
  request.note_run(run, has_changed);
  request.wait_in_place(run.epoch);
  return request.id;
}

void Coordinator::pump(Lane& lane, uint64_t now_us) {
  if (lane.unsent == 0) return;
  const PartitionIndex partition = lane.partition;
  const topology::Partition* entry = delegate_.entry(partition);
  if (entry == nullptr || !delegate_.is_current(entry->primary) ||
      !delegate_.has_sent_hints(partition))
    return;
  // Only requests after the last sent one may be sent. If an earlier one was refused, it and all
  // later ones wait until the last sent one has an outcome.
  OpenRequest* last_sent = lane.last;
  size_t behind = 0;
  for (; last_sent != nullptr && !last_sent->is_sent(); last_sent = last_sent->previous) ++behind;
  if (last_sent != nullptr) {
    const bool is_settled = last_sent->epoch == entry->epoch;
    if (!is_settled && !QUORIS_PLANTED("data: a request overtakes those of the last epoch")) return;
    const auto waits = [&](const OpenRequest& one) {
      return one.id < last_sent->id && !one.is_sent() && !one.is_given_up();
    };
    if (behind < lane.unsent && has_any(&lane, waits)) return;
  }
  OpenRequest* request = last_sent != nullptr ? last_sent->next : lane.first;
  if (now_us == 0) now_us = delegate_.now_us();
  while (request != nullptr && try_send(*request, *entry, now_us)) request = request->next;
}

bool Coordinator::needs_lookup(const OpenRequest& request) const {
  if (request.is_retried_pop()) return true;
  if (request.attempt == 0 || QUORIS_PLANTED("data: a write is sent twice")) return false;
  // A commit record also has the replies of reads that shared a batch with another client's write.
  return request.command.partition == sequencer_ || has_history(request) || request.is_harmful;
}

bool Coordinator::try_send(OpenRequest& request, const topology::Partition& entry,
                           uint64_t now_us) {
  if (request.is_parked() || is_held_by_pop(request)) return false;
  if (request.previous != nullptr && request.previous->has_harmful_command()) return false;
  if (request.is_given_up() || (is_batched(request) && request.attempt > 0)) return true;
  if (now_us < request.not_before_us || awaits_room(request)) return false;
  // tick() will fail a blocked or unsendable request. Later requests must wait for that outcome.
  if (is_blocked(request) || is_stranded(request)) return false;
  if (!delegate_.has_heard(entry.primary.node)) return false;
  send(request, entry, now_us);
  return true;
}

bool Coordinator::is_stranded(const OpenRequest& request) const {
  return !request.is_sent() && is_passed(request) && request.effect() == Effect::none &&
         !QUORIS_PLANTED("data: a request is asked again behind a later one");
}

void Coordinator::send(OpenRequest& request, const topology::Partition& entry, uint64_t now_us) {
  QUORIS_INVARIANT(entry.epoch >= request.epoch);
  // Without a lookup this attempt runs anew, so forget the first, local run: its reply is obsolete.
  if (!needs_lookup(request) && !QUORIS_PLANTED("data: a reply in place outlives a second run")) {
    request.in_place.reset();
  }
  // Refused attempts leave no result, so the result table need not cover their epochs.
  if (request.command.partition == sequencer_ && request.effect() == Effect::none &&
      !has_history(request)) {
    request.first_epoch = entry.epoch;
  }
  // Lend the command's buffers to the message, to avoid copying them.
  Command& command = request.command;
  Request message{.where = {.partition = command.partition, .epoch = entry.epoch},
                  .id = request.id,
                  .attempt = request.attempt + 1,
                  .read = command.read,
                  .write = command.write,
                  .is_read = command.is_read,
                  .content = std::move(command.content),
                  .attachments = std::move(command.attachments),
                  .batched = std::move(command.batched)};
  if (message.batched.empty()) {
    RetryInfo& info = message.retry.emplace();
    info.connection = command.connection;
    info.floor = lanes_.floor(command.partition);
    info.previous = request.previous == nullptr ? 0 : id_of_result(*request.previous);
    info.first = request.lane->first->id;
    info.is_independent = command.is_read &&
                          (request.previous == nullptr ||
                           QUORIS_PLANTED("reads: a forwarded read passes its own write")) &&
                          (!is_unsettled(command.partition) ||
                           QUORIS_PLANTED("reads: a forwarded read passes an uncertain write"));
    if (needs_lookup(request)) {
      // A lost write may rerun unless a later request has completed at QUORUM or above.
      const bool may_redo = !command.is_read && request.id > request.lane->confirmed;
      if (is_passed(request) && !may_redo) request.may_run = false;
      if (request.is_in_doubt()) {
        request.set_effect(request.may_run && is_passed(request) ? Effect::seen : Effect::in_doubt);
      }
      info.lookup = Lookup{.in_place = request.in_place,
                           .first_epoch = request.first_epoch,
                           .may_run = request.may_run && !request.is_harmful && !command.may_block};
    }
  }
  if (request.attempt > 0) QUORIS_REACHED("data: a request is sent again");
  if (request.state() == Attempt::lost) ++retries_;
  if (request.first_epoch == Epoch{0}) request.first_epoch = entry.epoch;
  request.attempt = message.attempt;
  request.epoch = entry.epoch;
  request.executor = entry.primary;
  request.sent_us = now_us;
  request.outdated_us = request.not_before_us = 0;
  request.executor_busy_us = 0;
  request.effect_if_lost = command.is_read ? Effect::ran : Effect::in_doubt;
  request.set_state(Attempt::sent);
  request.position = delegate_.send(entry.primary.node, message);
  command.content = std::move(message.content);
  command.attachments = std::move(message.attachments);
  command.batched = std::move(message.batched);
}

void Coordinator::end(OpenRequest& request, Outcome outcome, std::string&& reply) {
  if (outcome != Outcome::done && request.segment != nullptr) return fail_segment(request);
  const Command& command = request.command;
  // If an earlier attempt may have written, a failure is uncertain. The exception: the primary
  // found no such attempt, and no later request (such as a read at ONE) can have seen its change.
  const bool is_excluded = outcome == Outcome::overtaken && !is_passed(request);
  if (outcome == Outcome::overtaken) outcome = Outcome::refused;
  if (outcome != Outcome::done && request.is_in_doubt() && !is_excluded)
    outcome = Outcome::uncertain;
  // An error such as -OOM would deny a write that the client may have read already.
  if (request.effect() == Effect::seen && (outcome != Outcome::done || reply.starts_with('-'))) {
    outcome = Outcome::uncertain;
    reply.clear();
  }
  // A read has no effect, so it is never uncertain.
  if (command.is_read && outcome == Outcome::uncertain) outcome = Outcome::refused;
  // Clients repeat a refused command by themselves, and so would harm the next primary.
  if (outcome != Outcome::done && (request.is_harmful || request.is_accused())) {
    outcome = command.is_read ? Outcome::harmful : Outcome::uncertain;
  }
  if (outcome == Outcome::done || outcome == Outcome::uncertain) note_executed(request);
  if (outcome == Outcome::uncertain) {
    Unsettled& unsettled = unsettled_[command.partition];
    unsettled = {.epoch = std::max(unsettled.epoch, request.epoch),
                 .last_id = lanes_.last_id(),
                 .serial = ++uncertain_writes_};
    if (Watcher::installed != nullptr) {
      Watcher::installed->on_uncertain(*this, request, lanes_.last_id());
    }
  }
  if (outcome == Outcome::done && level_of(command) >= Level::quorum) {
    request.lane->confirmed = std::max(request.lane->confirmed, request.id);
  }
  const PartitionIndex partition = command.partition;
  const bool is_read = command.is_read;
  const uint64_t large_id = reply.size() >= kLargeReplyBytes ? request.id : 0;
  // Report differing replicas only now, because the primary was silent when they were read.
  if (request.agreement != nullptr && request.agreement->has_seen_difference()) [[unlikely]] {
    delegate_.report_difference(command.partition, command.content);
  }
  if (request.shares_ticket()) request.command.ticket = 0;
  delegate_.on_ended(command, outcome);
  const Ended ended = std::move(request.ended);
  if (Lane* const lane = lanes_.remove(request)) pump(*lane);
  if (large_id != 0 && lanes_.floor(partition) > large_id) {
    delegate_.send_floor({.partition = partition, .floor = lanes_.floor(partition)}, !is_read);
  }
  ended(outcome, std::move(reply));
}

// --- answers ------------------------------------------------------------------------------------

void Coordinator::on_answer(Answer&& answer) {
  QUORIS_PEER_INVARIANT(answer.id <= lanes_.last_id());
  OpenRequest* const request = lanes_.find(answer.id);
  if (request == nullptr || !request->is_sent() || request->attempt != answer.attempt) return;
  // A connection's requests are never open in two epochs, because two primaries can't keep order.
  QUORIS_INVARIANT(request->lane->last->epoch <= request->epoch);
  if (answer.outcome == Outcome::pending) return restart_timeouts(*request->lane);
  if (request->is_accused() || request->is_harmful) [[unlikely]] {
    if (handle_accused(*request, answer.outcome)) return;
  }
  if (answer.outcome == Outcome::refused) return on_refused(*request);
  // A read that was given up may have seen a later hint of its connection.
  if (request->is_given_up() && request->command.is_read && !request->waits_in_place()) {
    return end(*request, Outcome::refused);
  }
  if (answer.outcome == Outcome::uncertain) return on_uncertain(*request);
  if (answer.outcome == Outcome::redirected) return park(*request);
  if (answer.outcome == Outcome::unknown) return end(*request, Outcome::refused);
  if (answer.outcome == Outcome::overtaken && request->is_retried_pop() && suspend_lane(*request))
    return;
  if (answer.outcome == Outcome::done && !request->waits_in_place()) {
    if (is_answer_lost(*request)) return retry(*request);
    uint64_t& oldest = completed_.try_emplace(request->executor.node, answer.id).first->second;
    oldest = std::min(oldest, answer.id);
    const auto unsettled = unsettled_.find(request->command.partition);
    if (unsettled != unsettled_.end() && answer.id > unsettled->second.last_id &&
        level_of(request->command) >= Level::quorum) {
      unsettled_.erase(unsettled);
    }
  }
  end(*request, answer.outcome, std::move(answer.reply));
}

void Coordinator::on_refused(OpenRequest& request) {
  // Don't resend a batched read, or a command that ran locally: its refusal means a timeout.
  if (request.waits_in_place() || is_batched(request)) return end(request, Outcome::refused);
  request.set_state(Attempt::queued);
  const topology::Partition* entry = delegate_.entry(request.command.partition);
  if (entry != nullptr && entry->epoch == request.epoch) {
    request.not_before_us = delegate_.now_us() + member::timing().retry_delay_us;
  }
  pump(*request.lane);
}

// Handles an uncertain answer: ends the request if its epoch is current, and otherwise retries.
void Coordinator::on_uncertain(OpenRequest& request) {
  const topology::Partition* entry = delegate_.entry(request.command.partition);
  if (entry == nullptr || entry->epoch == request.epoch) return end(request, Outcome::uncertain);
  if (request.segment != nullptr) return retry_segment(request);
  if (request.waits_in_place()) {
    request.sent_us = request.replicas_asked_us = delegate_.now_us();
    request.held_us = delegate_.busy_us();
    request.due_us = working_us() + request.command.timeout_us;
  }
  retry(request);
}

// --- redirects ----------------------------------------------------------------------------------

void Coordinator::park(OpenRequest& request) {
  // No attempt has changed anything, or the primary would have found its result.
  if (request.effect() == Effect::in_doubt) request.set_effect(Effect::ran);
  if (request.command.bundle != nullptr) return on_bundle_returned(request);
  const bool can_go_elsewhere = request.command.partition == sequencer_
                                    ? request.command.ticket != 0
                                    : request.command.script != 0;
  if (!can_go_elsewhere || request.is_given_up()) return end(request, Outcome::refused);
  request.set_state(Attempt::parked);
  delegate_.on_parked(request);
}

bool Coordinator::has_sent_successor(uint64_t id) {
  // Search from the end, because refusals arrive in order.
  const OpenRequest* later = lanes_.find(id)->lane->last;
  while (later->id > id && !later->is_sent()) later = later->previous;
  return later->id > id;
}

void Coordinator::redirect(uint64_t id, PartitionIndex to) {
  Command copy = lanes_.find(id)->command;
  copy.partition = to;
  copy.ticket = 0;
  copy.timeout_us = 0;
  submit(std::move(copy), [this, id](Outcome outcome, std::string&& reply) {
    end_parked(id, outcome, std::move(reply));
  });
}

void Coordinator::end_parked(uint64_t id, Outcome outcome, std::string&& reply) {
  QUORIS_INVARIANT(!has_sent_successor(id));
  OpenRequest& request = *lanes_.find(id);
  for (OpenRequest* later = request.next; later != nullptr; later = later->next) {
    later->not_before_us = 0;
    // The script may still run, and these requests must not overtake it.
    if (outcome == Outcome::uncertain) later->lower(Demand::given_up);
  }
  // The next call of the same script needs no attempt at the primary.
  OpenRequest* const next = request.next;
  if (next != nullptr && request.command.script != 0 &&
      next->command.script == request.command.script && next->state() == Attempt::queued &&
      next->effect() == Effect::none && !next->is_given_up()) {
    park(*next);
  }
  end(request, outcome, std::move(reply));
}

// --- retries ------------------------------------------------------------------------------------

void Coordinator::lose(OpenRequest& request) {
  if (!take_back(request) || (request.is_accused() && request.is_sent())) return retry(request);
  if (request.is_sent()) request.set_state(Attempt::queued);
  ++request.attempt;  // a late answer to the old attempt is ignored
  pump(*request.lane);
}

void Coordinator::retry(OpenRequest& request) {
  const Command& command = request.command;
  request.raise(request.effect_if_lost);
  if (request.effect_if_lost == Effect::in_doubt) {
    request.lane->written = std::max(request.lane->written, request.id);
  }
  if (std::exchange(request.harm, member::Harm::none) != member::Harm::none) {
    QUORIS_REACHED("data: a harmful request may not run again");
    request.is_harmful = true;
  }
  // A request of a closed connection is not retried: it might pop an element that nobody receives.
  if (request.demand() != Demand::wanted || command.content.empty() || is_batched(request)) {
    return end(request, Outcome::refused);
  }
  request.set_state(Attempt::lost);
  ++request.attempt;  // a late answer to the old attempt is ignored
  pump(*request.lane);
}

bool Coordinator::take_back(OpenRequest& request) {
  if (!request.is_sent()) return true;
  if (!delegate_.take_back(request.command.partition, request.executor, request.position))
    return false;
  QUORIS_REACHED("data: a request is taken back before it has left");
  return true;
}

// Returns true if the request's old primary will not answer any more. A primary that hands over
// refuses waiting requests once it learns of the new epoch, which may be later than this node.
bool Coordinator::is_lost(OpenRequest& request, const topology::Partition& entry,
                          uint64_t working_us) {
  if (!request.is_sent()) return false;
  if (delegate_.is_busy(request.executor.node)) request.executor_busy_us = delegate_.now_us();
  if (entry.epoch == request.epoch || entry.primary == request.executor) return false;
  const uint64_t now_us = delegate_.now_us();
  // This node reads no answer while it is busy itself.
  const uint64_t clock_us =
      QUORIS_PLANTED("busy: a coordinator's script counts as silence") ? now_us : working_us;
  if (request.outdated_us == 0 || delegate_.is_busy(request.executor.node))
    request.outdated_us = clock_us;
  const bool is_there =
      delegate_.is_current(request.executor) || delegate_.is_busy(request.executor.node);
  const bool was_busy_here =
      now_us > working_us + request.held_us + member::timing().unlinked_silence_us;
  if (!is_there && (was_busy_here || request.executor_busy_us != 0)) {
    request.set_state(Attempt::reconnecting);
  }
  if (request.state() == Attempt::reconnecting) {
    return clock_us > request.outdated_us + member::timing().reconnect_wait_us;
  }
  if (is_there) return clock_us > request.outdated_us + member::timing().linked_silence_us;
  return now_us > request.sent_us + member::timing().unlinked_silence_us;
}

void Coordinator::lose_all(const std::vector<uint64_t>& ids) {
  for (const uint64_t id : ids) {
    if (OpenRequest* const request = lanes_.find(id)) lose(*request);
  }
  look_again();
}

// --- events -------------------------------------------------------------------------------------

void Coordinator::look_again() {
  lanes_.for_each([this](OpenRequest& request) {
    if (request.previous == nullptr) pump(*request.lane);
  });
}

void Coordinator::give_up_batched_reads() {
  lanes_.for_each([](OpenRequest& request) {
    if (is_batched(request)) request.lower(Demand::given_up);
  });
}

void Coordinator::end_all() {
  std::vector<uint64_t> ids;
  lanes_.for_each([&](OpenRequest& request) {
    QUORIS_REACHED("data: a fork ends an open request");
    ids.push_back(request.id);
    request.lower(Demand::given_up);
    if (QUORIS_PLANTED("fork: open writes count as refused")) return;
    if (request.waits_in_place() || !take_back(request)) request.raise(request.effect_if_lost);
  });
  for (const uint64_t id : ids) {
    if (OpenRequest* const request = lanes_.find(id)) end(*request, Outcome::refused);
  }
}

void Coordinator::on_restart(NodeNumber node, BootNumber boot) {
  std::vector<uint64_t> lost;
  lanes_.for_each([&](const OpenRequest& request) {
    if (request.is_sent() && request.executor.node == node && request.executor.boot < boot) {
      lost.push_back(request.id);
    }
  });
  lose_all(lost);
}

void Coordinator::on_withdrawn(const topology::Primary& executor,
                               const member::Withdrawal& withdrawal) {
  lanes_.for_each([&](OpenRequest& request) {
    const bool is_within =
        request.position > withdrawal.after && request.position <= withdrawal.last;
    if (is_within && request.executor == executor && request.is_sent()) {
      request.set_state(Attempt::queued);
    }
  });
}

// --- deadlines ----------------------------------------------------------------------------------

bool Coordinator::is_blocked(const OpenRequest& request) const {
  return delegate_.is_blocked(request.command.partition, level_of(request.command));
}

bool Coordinator::is_delayed_batch(const OpenRequest& request) const {
  if (!is_batched(request)) return false;
  // No replica can answer a keyless read, so one request per partition would be no faster.
  const bool needs_primary = request.command.write == member::kKeylessRead &&
                             !QUORIS_PLANTED("spools: a slow primary is asked for each partition");
  return !request.is_sent() || (!needs_primary && delegate_.is_silent(request.command.partition));
}

void Coordinator::set_timeout(Command& command) const {
  if (command.timeout_us != 0) return;
  const member::Timeouts timeouts = delegate_.timeouts();
  command.timeout_us =
      command.partition == sequencer_ ? timeouts.transaction_us() : timeouts.request_us;
}

void Coordinator::restart_timeouts(Lane& lane) {
  const uint64_t working_us = this->working_us();
  for (OpenRequest* one = lane.first; one != nullptr; one = one->next) {
    one->due_us = working_us + one->command.timeout_us;
  }
}

void Coordinator::extend(OpenRequest& request, const topology::Partition& entry,
                         uint64_t working_us) {
  const uint64_t latest_us = working_us + request.command.timeout_us;
  // Extend the deadline only when older requests complete. They are finite, so the wait ends.
  const auto completed = completed_.find(entry.primary.node);
  const bool is_queued = completed != completed_.end() && completed->second < request.id;
  request.due_us =
      is_queued
          ? latest_us
          : std::min(latest_us, request.due_us + delegate_.paused_us(request.command.partition));
  // Keep extending the deadline during the bounded wait for the link, so that a retry has time.
  if (request.state() == Attempt::reconnecting) request.due_us = latest_us;
  const topology::Primary before = std::exchange(request.awaited, entry.primary);
  const bool has_new_primary = before != entry.primary && before.node != NodeNumber{0};
  if (!has_new_primary && !has_new_lock_taker_) return;
  if (request.failovers == kFailoversMax) return;
  ++request.failovers;
  const uint64_t wait_us = member::timing().failover_wait_us + delegate_.timeouts().disk_wait_us;
  request.due_us = std::max(request.due_us, std::min(latest_us, working_us + wait_us));
}

void Coordinator::tick() {
  const uint64_t now_us = delegate_.now_us();
  const uint64_t working_us = now_us - delegate_.busy_us();
  bool has_unsent = false;
  std::vector<uint64_t> over;
  std::vector<uint64_t> lost;
  std::set<const Lane*> unsettled;  // lanes that still await an answer from an old epoch
  std::set<const Lane*> parked;     // lanes with a parked request ahead of the one that is visited
  // Requests may be waiting for the locks of a sequencer that has failed.
  const topology::Primary last_taker = std::exchange(lock_taker_, delegate_.lock_taker());
  has_new_lock_taker_ = last_taker != lock_taker_ && last_taker.node != NodeNumber{0};
  lanes_.for_each([&](OpenRequest& request) {
    has_unsent = has_unsent || !request.is_sent();
    if (request.is_parked()) parked.insert(request.lane);
    if (request.waits_in_place() || request.is_parked()) return;
    // A sent request keeps its deadline, because the parked one waits for its outcome.
    if (parked.contains(request.lane) && !request.is_sent()) {
      request.due_us = working_us + request.command.timeout_us;
    }
    if (request.previous == nullptr) ask_replicas(request, now_us);
    const topology::Partition* entry = delegate_.entry(request.command.partition);
    if (entry != nullptr) extend(request, *entry, working_us);
    if (request.is_given_up() || working_us > request.due_us || is_stranded(request) ||
        is_delayed_batch(request) || (!request.is_sent() && is_blocked(request))) {
      over.push_back(request.id);
    } else if (entry != nullptr && is_lost(request, *entry, working_us)) {
      lost.push_back(request.id);
    } else if (entry != nullptr && request.is_sent() && request.epoch != entry->epoch) {
      // The whole lane waits for the old primary, which may no longer be a replica.
      if (unsettled.insert(request.lane).second && entry->primary != request.executor &&
          (delegate_.is_busy(request.executor.node) || request.state() == Attempt::reconnecting) &&
          !QUORIS_PLANTED("busy: a lane times out behind its old primary")) {
        restart_timeouts(*request.lane);
      }
    }
  });
  // Retry a lane's requests only together, or a later request's answer could overtake a retry.
  std::erase_if(lost, [&](uint64_t id) { return unsettled.contains(lanes_.find(id)->lane); });
  completed_.clear();
  if (!has_unsent && over.empty() && lost.empty()) return;
  give_up(over);
  lose_all(lost);
}

// All requests are cancelled before any is ended, because ending one may send the next.
void Coordinator::give_up(const std::vector<uint64_t>& ids) {
  std::map<std::pair<PartitionIndex, NodeNumber>, std::vector<uint64_t>> cancelled;
  for (const uint64_t id : ids) {
    OpenRequest& request = *lanes_.find(id);
    request.lower(Demand::given_up);
    if (take_back(request)) continue;
    request.raise(Effect::in_doubt);
    cancelled[{request.command.partition, request.executor.node}].push_back(id);
  }
  for (auto& [where, some] : cancelled) {
    if (QUORIS_PLANTED("data: a request that has timed out is not cancelled")) break;
    delegate_.cancel(where.second, {.partition = where.first, .ids = std::move(some)});
  }
  for (const uint64_t id : ids) {
    OpenRequest& request = *lanes_.find(id);
    const bool is_busy = !request.is_in_doubt() && is_blocked(request);
    end(request, is_busy ? Outcome::busy : Outcome::refused);
  }
}

// --- connections --------------------------------------------------------------------------------

bool Coordinator::has_open_command(PartitionIndex partition, uint64_t connection,
                                   bool writes_only) const {
  return has_any(lanes_.find(partition, connection), [writes_only](const OpenRequest& one) {
    return writes_only ? !one.command.is_read : !one.command.is_probe;
  });
}

void Coordinator::give_up_reads(PartitionIndex partition, uint64_t connection) {
  const Lane* const lane = lanes_.find(partition, connection);
  for (OpenRequest* one = first_of(lane); one != nullptr; one = one->next) {
    if (one->command.is_read) one->lower(Demand::given_up);
  }
}

void Coordinator::abandon_reads(uint64_t connection) {
  for (size_t i = 0; i < lanes_.partitions(); ++i) {
    const Lane* const lane = lanes_.find(static_cast<PartitionIndex>(i), connection);
    for (OpenRequest* one = first_of(lane); one != nullptr; one = one->next) {
      one->lower(one->command.is_read ? Demand::given_up : Demand::abandoned);
    }
  }
}

void Coordinator::give_up_lane(PartitionIndex partition, uint64_t connection) {
  const Lane* const lane = lanes_.find(partition, connection);
  for (OpenRequest* one = first_of(lane); one != nullptr; one = one->next) {
    one->lower(Demand::given_up);
  }
}

// --- agreement reads ----------------------------------------------------------------------------

// Returns true if replicas may answer the lane's first read. They may not if they could miss an
// open or uncertain write, or show a later write of the connection that has been answered.
bool Coordinator::may_agree(const Lane& lane) const {
  const OpenRequest& request = *lane.first;
  const Command& command = request.command;
  const bool may_ask =
      command.is_read && command.read != Level::all && (!command.key.empty() || command.has_keys);
  const bool is_alone = (request.next == nullptr && request.id >= lane.executed) ||
                        QUORIS_PLANTED("data: copies answer in front of others");
  if (!may_ask || !is_alone || request.is_accused() || request.is_harmful) return false;
  const auto unsettled = unsettled_.find(command.partition);
  if (unsettled == unsettled_.end()) return true;
  const topology::Partition* entry = delegate_.entry(command.partition);
  return (entry != nullptr && entry->epoch > unsettled->second.epoch) ||
         QUORIS_PLANTED("data: replicas answer a read after an uncertain write");
}

// `request` is the first of its lane.
void Coordinator::ask_replicas(OpenRequest& request, uint64_t now_us) {
  if (!request.command.is_read) return;
  const topology::Partition* entry = delegate_.entry(request.command.partition);
  if (entry == nullptr) return;
  const uint64_t patience_us =
      QUORIS_LIMIT(kEarlyAgreementPoint, member::timing().agreement_read_delay_us, 0);
  if (now_us < request.replicas_asked_us + patience_us && !is_slow_move(*entry)) return;
  if (!may_agree(*request.lane)) return;
  request.replicas_asked_us = now_us;
  if (request.agreement == nullptr) request.agreement = std::make_unique<Agreement>();
  request.agreement->clear();
  delegate_.ask_replicas({.where = {.partition = request.command.partition, .epoch = entry->epoch},
                          .id = request.id,
                          .key = request.command.key,
                          .content = request.command.content});
}

void Coordinator::on_replica_read_reply(NodeNumber from, ReplicaReadReply answer) {
  QUORIS_PEER_INVARIANT(answer.position.synced == answer.where.epoch);
  OpenRequest* const request = lanes_.find(answer.id);
  if (request == nullptr || request->agreement == nullptr || request->is_given_up()) return;
  if (request->previous != nullptr || !may_agree(*request->lane)) return;
  const PartitionIndex partition = request->command.partition;
  const topology::Partition* entry = delegate_.entry(partition);
  if (entry == nullptr || entry->epoch != answer.where.epoch) return;
  // One version can't describe several keys, so such replies must agree by replica position.
  if (request->command.has_keys) answer.version = 0;
  const Position position = answer.position;
  const std::string* reply = request->agreement->add(from, std::move(answer), *entry);
  if (reply == nullptr) return;
  QUORIS_REACHED("data: replicas answer a read by agreement");
  if (Watcher::installed != nullptr) {
    Watcher::installed->on_agreement(*this, *request, *entry, from, position);
  }
  ++agreed_;
  take_back(*request);
  end(*request, Outcome::done, std::string(*reply));
}

}  // namespace quoris::data
