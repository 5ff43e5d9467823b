#include "server/routing/remote_waits.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "command/errors.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/routing/shared_data.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// Less: a lost notification is made up for sooner. More: long waits cause fewer requests.
constexpr uint64_t kPollWaitsUs = 1'000'000;

// The delay of XREADGROUP CLAIM, as in Redis with the default `hz`. Less: more requests.
constexpr uint64_t kRetryClaimsUs = 100'000;

// Returns the error for a client whose user may no longer run the command, or an empty string.
std::string refusal_of_waiter(Runtime& runtime, Exec& exec, const Session& session,
                              const std::vector<std::string>& words) {
  if (session.bound_by == nullptr) return {};
  const std::vector<std::string_view> request(words.begin(), words.end());
  const command::Command* const command = runtime.commands().find_original_request(request);
  const std::string refusal =
      exec.rights().refusal(session, Rights::Way::direct, *command, request);
  return refusal.empty() ? refusal : fmt::format("-{}\r\n", refusal);
}

}  // namespace

// --- on the client's node -----------------------------------------------------------------------

// Its reply is empty if the client blocks: the wait writes the real one.
class RemoteWaits::FirstAttempt final : public Plan {
 public:
  FirstAttempt(RemoteWaits& waits, Session& session, uint64_t ticket)
      : waits_(waits), session_(session), ticket_(ticket), is_muted_(session.muted()) {}

  Step start(const PlanContext& context) override {
    const Wait& wait = waits_.starting_.at(ticket_);
    RemoteRequestWriter content(RemoteRequestKind::blocking, session_);
    content.number(raw(waits_.runtime_.cluster()->number()));
    content.number(0);
    content.number(wait.words.size());
    for (const std::string& word : wait.words) {
      content.word(word);
      waits_.starting_index_.add({.name = word}, {.ticket = ticket_, .session = session_.id()});
    }
    return send_one(Request::of(context.levels, wait.partition, wait.is_read, content.take()));
  }

  Step next(const PlanContext& /*context*/, Responses responses) override {
    Wait wait = take_wait();
    BlockingAnswer answer;
    FieldReader reader(responses.front().reply);
    if (responses.front().outcome != member::Outcome::done || !reader.get(answer)) {
      return step::Reply{responses.front().reply};
    }
    if (!reader.at_end() && !reader.get(wait.again)) wait.again = {};
    if (answer.waits && !session_.is_leaving() && !session_.is_blocked()) {
      waits_.block(session_, std::move(wait), answer, is_muted_);
    }
    return step::Reply{std::move(answer.reply)};
  }

  void cancel() override { take_wait(); }

 private:
  Wait take_wait() {
    Wait wait = std::move(waits_.starting_.extract(ticket_).mapped());
    for (const std::string& word : wait.words) {
      waits_.starting_index_.remove({.name = word}, ticket_);
    }
    return wait;
  }

  RemoteWaits& waits_;
  Session& session_;
  uint64_t ticket_;
  bool is_muted_;
};

std::unique_ptr<Plan> RemoteWaits::plan(Session& session, PartitionIndex partition,
                                        const command::Command& command,
                                        std::span<const std::string_view> arguments) {
  const uint64_t ticket = ++last_ticket_;
  starting_.emplace(ticket, Wait{.ticket = ticket,
                                 .partition = partition,
                                 .words = {arguments.begin(), arguments.end()},
                                 .is_read = !command.may_change_data()});
  return std::make_unique<FirstAttempt>(*this, session, ticket);
}

void RemoteWaits::block(Session& session, Wait wait, const BlockingAnswer& answer, bool is_muted) {
  const SessionId id = session.id();
  const uint64_t ticket = wait.ticket;
  size_t bytes = sizeof(Wait) + wait.again.memory();
  for (const std::string& word : wait.words) bytes += sizeof(std::string) + word.capacity();
  const QueueId queue{.type = static_cast<store::Type>(answer.type),
                      .group = std::string(wait.again.group()),
                      .claim = std::string(wait.again.claim())};
  wait.queue = queue;
  for (const uint32_t key : answer.keys) {
    if (key >= wait.words.size()) continue;
    wait.keys.push_back(key);
    index_.add({.name = wait.words[key], .type = queue.type}, {.ticket = ticket, .session = id});
  }
  std::erase_if(wait.filled, [&](const std::string& word) {
    return std::ranges::none_of(wait.keys, [&](size_t key) { return wait.words[key] == word; });
  });
  std::deque<std::string> for_queue;
  if (!wait.is_reader()) for_queue.swap(wait.filled);
  waits_.emplace(id, std::move(wait));
  connections_.clients().block(
      session, 0,
      [this, id](resp::ReplyWriter& reply, UnblockReason reason) { end(id, reply, reason); },
      bytes);
  session.blocked().muted = is_muted;
  schedule_poll();
  if (!queue.claim.empty()) schedule_claims();
  if (answer.timeout_ms > 0) {
    const auto expire = [this, id, ticket] {
      const auto found = waits_.find(id);
      if (found == waits_.end() || found->second.ticket != ticket) return;
      runtime_.refresh_time();
      if (!end_when_answered(id, UnblockReason::timeout)) unblock(id, UnblockReason::timeout);
    };
    static_cast<void>(runtime_.env().timers.schedule(
        static_cast<uint64_t>(answer.timeout_ms) * kUsPerMs, expire));
  }
  retry(id);
  for (const std::string& key : for_queue) wake_queue(key, queue);
}

void RemoteWaits::unblock(SessionId id, UnblockReason reason) {
  connections_.clients().unblock(*connections_.clients().find(id), reason);
}

bool RemoteWaits::end_when_answered(SessionId id, UnblockReason reason) {
  const auto found = waits_.find(id);
  if (found == waits_.end() || !found->second.may_take()) return false;
  if (!found->second.ending) found->second.ending = reason;
  return true;
}

void RemoteWaits::fail_all() {
  std::vector<SessionId> failed;
  for (const auto& [id, wait] : waits_) {
    if (wait.is_read || !end_when_answered(id, UnblockReason::isolated)) failed.push_back(id);
  }
  for (const SessionId id : failed) unblock(id, UnblockReason::isolated);
}

void RemoteWaits::schedule_poll() {
  if (waits_.empty() || std::exchange(is_poll_scheduled_, true)) return;
  static_cast<void>(runtime_.env().timers.schedule(kPollWaitsUs, [this] {
    is_poll_scheduled_ = false;
    if (!QUORIS_PLANTED("server: a blocked client relies on notifications")) poll(false);
    schedule_poll();
  }));
}

void RemoteWaits::schedule_claims() {
  if (std::exchange(are_claims_scheduled_, true)) return;
  static_cast<void>(runtime_.env().timers.schedule(kRetryClaimsUs, [this] {
    are_claims_scheduled_ = false;
    const auto claims = [](const auto& each) { return !each.second.queue.claim.empty(); };
    if (std::ranges::none_of(waits_, claims)) return;
    poll(true);
    schedule_claims();
  }));
}

// Every reader polls, and the head of every queue.
void RemoteWaits::poll(bool claims_only) {
  WaitIndex::Queue polling;
  for (const auto& [key, waiters] : index_.queues()) {
    std::set<QueueId> polled;
    for (const auto& [ticket, id] : waiters) {
      Wait& wait = waits_.at(id);
      if (wait.queue.claim.empty() ? claims_only : runtime_.is_paused()) continue;
      if (connections_.clients().find(id)->is_leaving()) continue;
      if (!wait.is_reader() && !polled.insert(wait.queue).second) continue;
      wait.note_poll(key.name);
      polling.emplace(ticket, id);
    }
  }
  for (const auto& [ticket, id] : polling) retry(id);
}

void RemoteWaits::Wait::note_filled(std::string_view key) {
  if (std::ranges::find(filled, key) == filled.end()) filled.emplace_back(key);
}

void RemoteWaits::Wait::note_poll(std::string_view key) {
  // Only the command itself can tell whether a stream has something for it.
  if (queue.type == store::Type::stream) return note_filled(key);
  if (std::ranges::find(to_poll, key) == to_poll.end()) to_poll.emplace_back(key);
}

// A head whose request is in flight keeps its place, and retries when it has the response.
void RemoteWaits::wake_queue(std::string_view key, const QueueId& queue, uint64_t after) {
  while (const auto next = index_.next({.name = key, .type = queue.type}, after)) {
    after = next->ticket;
    Wait& wait = waits_.at(next->session);
    if (wait.queue != queue) continue;
    if (!wait.may_take() && connections_.clients().find(next->session)->is_leaving()) continue;
    wait.note_filled(key);
    return retry(next->session);
  }
}

// Wakes the queues of all types, since the primary doesn't say what the key holds.
void RemoteWaits::wake(std::string_view key) {
  for (uint64_t after = 0; const auto next = starting_index_.next({.name = key}, after);) {
    after = next->ticket;
    starting_.at(after).note_filled(key);
  }
  std::set<QueueId> queues;
  index_.for_each_queue({}, key, [&](const WaitKey& awaited, const WaitIndex::Queue& waiters) {
    // Only a stream has readers, or more than one queue.
    if (awaited.type != store::Type::stream) {
      queues.insert({.type = awaited.type});
      return;
    }
    for (const auto& [ticket, id] : waiters) {
      Wait& wait = waits_.at(id);
      if (wait.is_reader()) {
        wait.note_filled(key);
        retry(id);
      } else {
        queues.insert(wait.queue);
      }
    }
  });
  for (const QueueId& queue : queues) wake_queue(key, queue);
}

// The key that was filled first replaces all keys of the command. Never ends a wait by itself.
void RemoteWaits::retry(SessionId id) {
  Session& session = *connections_.clients().find(id);
  Wait& wait = waits_.at(id);
  if (wait.is_in_flight || (wait.filled.empty() && wait.to_poll.empty())) return;
  if (session.is_leaving()) return;  // an element would be lost with it
  if (!wait.is_read && runtime_.refuses_writes_of(session)) return;
  wait.is_in_flight = true;
  wait.is_poll = wait.filled.empty();
  std::deque<std::string>& keys = wait.is_poll ? wait.to_poll : wait.filled;
  wait.asked = std::move(keys.front());
  keys.pop_front();
  const auto ended = [this, id, ticket = wait.ticket](member::Outcome outcome,
                                                      std::string&& reply) {
    on_response(id, ticket, outcome, std::move(reply));
  };
  const std::string refusal = refusal_of_waiter(runtime_, exec_, session, wait.words);
  if (!refusal.empty()) {  // deferred: the next client retries then, and may be refused as well
    static_cast<void>(runtime_.env().timers.schedule(
        0, [ended, refusal] { ended(member::Outcome::uncertain, std::string(refusal)); }));
    return;
  }
  std::vector<std::string_view> words;
  if (!wait.is_poll && wait.again.is_set()) {
    words = wait.again.arguments(wait.asked);
  } else if (!wait.is_poll) {
    words.assign(wait.words.begin(), wait.words.end());
    for (const size_t index : wait.keys) words[index] = wait.asked;
  }
  RemoteRequestWriter content(RemoteRequestKind::blocking, session);
  content.number(raw(runtime_.cluster()->number()));
  content.number(raw(wait.queue.type) + uint64_t{1});
  content.word(wait.asked);
  content.words(words);
  constexpr Consistency kPollLevels{.read = Level::one, .write = Level::one};
  Request request = Request::of(wait.is_poll ? kPollLevels : session.consistency, wait.partition,
                                wait.is_poll || wait.is_read, content.take());
  request.is_ordered = !wait.is_poll;
  if (wait.is_poll) request.counted.reset();
  router_.driver().send(session, std::move(request), ended);
}

void RemoteWaits::on_response(SessionId id, uint64_t ticket, member::Outcome outcome,
                              std::string&& reply) {
  const auto found = waits_.find(id);
  if (found == waits_.end() || found->second.ticket != ticket) return;
  Wait& wait = found->second;
  wait.is_in_flight = false;
  if (outcome == member::Outcome::uncertain) return serve(id, std::move(reply));
  BlockingAnswer answer;
  answer.waits = true;
  FieldReader reader(reply);
  if (outcome == member::Outcome::done && !reader.get(answer)) return;
  if (!answer.waits) {
    if (!wait.is_poll) return serve(id, std::move(answer.reply));
    wait.note_filled(wait.asked);
  }
  if (outcome == member::Outcome::unavailable && !wait.is_reader()) {
    // Its level lacks a replica, which the clients behind it may not need.
    wake_queue(wait.asked, wait.queue, ticket);
  }
  if (wait.ending) return unblock(id, *wait.ending);
  retry(id);
}

void RemoteWaits::serve(SessionId id, std::string&& reply) {
  Wait& wait = waits_.at(id);
  wait.reply = std::move(reply);
  wait.filled.clear();
  const QueueId queue = wait.queue;
  std::vector<std::string> keys;
  if (!wait.is_reader()) {
    for (const size_t index : wait.keys) keys.push_back(wait.words[index]);
  }
  unblock(id, UnblockReason::ready);
  // The keys may hold more than this client took.
  for (const std::string& key : keys) wake_queue(key, queue);
}

void RemoteWaits::forget(SessionId id) {
  const auto left = waits_.extract(id);
  if (left.empty()) return;
  const Wait& wait = left.mapped();
  for (const size_t key : wait.keys) {
    index_.remove({.name = wait.words[key], .type = wait.queue.type}, wait.ticket);
  }
  if (wait.is_reader()) return;
  // The next client of the queue takes over its retries in the node's next turn.
  const NodeNumber self = runtime_.cluster()->number();
  if (wait.may_take()) shared_.notifier().notify_key_ready(self, wait.asked);
  for (const std::string& key : wait.filled) shared_.notifier().notify_key_ready(self, key);
}

void RemoteWaits::end(SessionId id, resp::ReplyWriter& reply, UnblockReason reason) {
  const auto found = waits_.find(id);
  if (reason == UnblockReason::ready && found != waits_.end()) {
    reply.raw(found->second.reply);
  } else if (reason == UnblockReason::client_unblock) {
    reply.error(command::errors::kUnblocked);
  } else if (reason == UnblockReason::isolated) {
    reply.error(router_.cut_off_error(*connections_.clients().find(id)));
  } else {
    reply.null_array();
  }
  forget(id);
}

// --- on the primary -----------------------------------------------------------------------------

void RemoteWaits::note_interest(NodeNumber node, DbIndex db,
                                std::span<const std::string_view> keys) {
  for (const std::string_view key : keys) {
    if (interests_.size() >= kInterestsMax) return;
    interests_[{db, std::string(key)}].insert(node);
    exec_.set_remote_waiters(this);
  }
}

void RemoteWaits::key_filled(DbIndex db, std::string_view key) {
  const auto found = interests_.find({db, std::string(key)});
  if (found == interests_.end()) return;
  const std::set<NodeNumber> nodes = std::move(found->second);
  interests_.erase(found);
  if (interests_.empty()) exec_.set_remote_waiters(nullptr);
  for (const NodeNumber node : nodes) shared_.notifier().notify_key_ready(node, key);
}

}  // namespace quoris::server
