#include "server/routing/remote_waits.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/routing/hang_up_watch.h"
#include "server/routing/shared_data.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// Begins a retry or a poll. The command's words follow.
RemoteRequestWriter begin_retry(Runtime& runtime, const Session& session, WaitKeyView key) {
  RemoteRequestWriter content(RemoteRequestKind::blocking, session);
  content.number(raw(runtime.cluster()->number()));
  content.number(raw(key.type) + uint64_t{1});
  content.word(key.name);
  return content;
}

}  // namespace

// --- on the client's node -----------------------------------------------------------------------

// The plan for the first attempt of a blocking command. If the client blocks, the plan's reply is
// empty, and the real reply is written when the wait ends.
class RemoteWaits::FirstAttempt final : public Plan {
 public:
  FirstAttempt(RemoteWaits& waits, Session& session, uint64_t ticket)
      : waits_(waits), session_(session), ticket_(ticket), is_muted_(session.muted()) {}

  Step start(const PlanContext& context) override {
    const Wait& wait = waits_.starting_.at(ticket_);
    is_indexed_ = !waits_.spans_partitions(wait) ||
                  wait.request.command->spec->group == command::CommandGroup::stream;
    if (is_indexed_) {
      for (const std::string_view word : wait.arguments()) {
        waits_.starting_index_.add({.db = wait.db, .name = word},
                                   {.ticket = ticket_, .session = session_.id()});
      }
    }
    // Another client's attempt would not wait for this connection's earlier requests and hints.
    const bool is_independent =
        session_.open_slots() == 1 && context.levels.write != Level::any && !session_.is_source;
    if (is_indexed_ || !is_independent || session_.is_leaving()) return attempt(context);
    pool_ = &waits_.pools_.join(pool_name(wait, context.levels));
    std::function<void()>* const resume = waits_.pools_.enqueue(*pool_, ticket_);
    if (resume == nullptr) return attempt(context);
    queued_us_ = waits_.pools_.now_us();
    return step::Suspend{resume};
  }

  Step next(const PlanContext& context, Responses responses) override {
    if (responses.empty()) {
      // Like a blocked client, one that hangs up in the pool's queue pops and runs nothing more.
      if (session_.is_leaving() && !QUORIS_PLANTED("server: a worker that has hung up pops")) {
        cancel();
        if (!session_.closing()) session_.close_after_reply();
        return step::Reply{};
      }
      if (pool_->shared_answer == nullptr) return attempt(context);
      block(take_wait(), *pool_->shared_answer);
      return step::Reply{};
    }
    Wait wait = take_wait();
    BlockingAnswer answer;
    FieldReader reader(responses.front().reply);
    if (responses.front().outcome != member::Outcome::done || !reader.get(answer)) {
      end_attempt(nullptr);
      return step::Reply{responses.front().reply};
    }
    if (!reader.at_end() && !reader.get(wait.again)) wait.again = {};
    if (answer.waits) block(std::move(wait), answer);
    end_attempt(&answer);
    return step::Reply{std::move(answer.reply)};
  }

  void cancel() override {
    take_wait();
    if (last_ticket_ != 0) end_attempt(nullptr);
  }

 private:
  static std::string pool_name(const Wait& wait, const Consistency& levels) {
    std::string name = fmt::format("{} {} {}", raw(wait.db), raw(levels.read), raw(levels.write));
    for (const std::string_view word : wait.arguments()) {
      name.append(" ").append(std::to_string(word.size())).append(" ").append(word);
    }
    return name;
  }

  Step attempt(const PlanContext& context) {
    const Wait& wait = waits_.starting_.at(ticket_);
    if (pool_ != nullptr) ++pool_->attempts;
    last_ticket_ = waits_.last_ticket_;
    if (waits_.spans_partitions(wait)) {
      watch_ = HangUpWatch{waits_.runtime_, waits_.connections_.clients(), session_.id()}.start();
    }
    RemoteRequestWriter content(RemoteRequestKind::blocking, session_);
    content.number(raw(waits_.runtime_.cluster()->number()));
    content.number(0);
    content.words(wait.arguments());
    return send_one(Request::of(context.levels, wait.partition, wait.is_read(), content.take()));
  }

  void end_attempt(const BlockingAnswer* answer) {
    if (pool_ != nullptr) waits_.pools_.end_attempt(*pool_, answer, last_ticket_);
  }

  void block(Wait wait, BlockingAnswer answer) {
    if (session_.is_blocked()) return;
    if (queued_us_ && answer.timeout_ms > 0) {
      const auto waited_ms =
          static_cast<int64_t>((waits_.pools_.now_us() - *queued_us_) / kUsPerMs);
      answer.timeout_ms = std::max<int64_t>(answer.timeout_ms - waited_ms, 1);
    }
    wait.pool = pool_;
    if (pool_ != nullptr) ++pool_->blocked;
    waits_.block(session_, std::move(wait), answer, is_muted_);
  }

  Wait take_wait() {
    Wait wait = std::move(waits_.starting_.extract(ticket_).mapped());
    if (!is_indexed_) return wait;
    for (const std::string_view word : wait.arguments()) {
      waits_.starting_index_.remove({.db = wait.db, .name = word}, ticket_);
    }
    return wait;
  }

  RemoteWaits& waits_;
  Session& session_;
  HangUpWatch::Handle watch_;
  uint64_t ticket_;
  bool is_muted_;
  bool is_indexed_ = false;
  WorkerPools::Pool* pool_ = nullptr;
  std::optional<uint64_t> queued_us_;
  uint64_t last_ticket_ = 0;  // the node's newest ticket when the attempt was sent; 0: not sent
};

std::unique_ptr<Plan> RemoteWaits::plan(Session& session, PartitionIndex partition,
                                        const command::Command& command,
                                        std::span<const std::string_view> arguments) {
  const uint64_t ticket = ++last_ticket_;
  starting_.emplace(
      ticket,
      Wait{{.ticket = ticket, .db = session.db, .request = {command, arguments}}, partition});
  return std::make_unique<FirstAttempt>(*this, session, ticket);
}

void RemoteWaits::block(Session& session, Wait wait, const BlockingAnswer& answer, bool is_muted) {
  const SessionId id = session.id();
  wait.type = static_cast<store::Type>(answer.type);
  wait.positions = answer.keys;
  std::erase_if(wait.positions, [&](uint32_t at) { return at >= wait.request.lengths.size(); });
  const QueueId queue{.database = wait.db,
                      .type = wait.type,
                      .group = std::string(wait.again.group()),
                      .claim = std::string(wait.again.claim())};
  wait.queue = queue;
  std::erase_if(wait.filled, [&](const std::string& word) {
    bool is_awaited = false;
    wait.for_each_key([&](std::string_view key) { is_awaited = is_awaited || key == word; });
    return !is_awaited;
  });
  // The sequencer doesn't tell primaries of waiting nodes, so this node has to poll. With a shared
  // answer, the client whose attempt it was has just done so.
  const bool must_poll =
      spans_partitions(wait) && (wait.pool == nullptr || wait.pool->shared_answer == nullptr);
  if (must_poll && wait.type == store::Type::stream) {
    wait.for_each_key([&](std::string_view key) { wait.note_filled(key); });
  }
  std::deque<std::string> for_queue;
  if (!wait.is_reader()) for_queue.swap(wait.filled);
  waits_.block(*this, connections_.clients(), session, std::move(wait), answer.timeout_ms);
  session.blocked().muted = is_muted;
  if (must_poll && queue.type != store::Type::stream) {
    waits_.at(id).for_each_key([&](std::string_view key) {
      watch({queue.database, key, queue.type});
    });
  }
  schedule_poll();
  if (!queue.claim.empty()) schedule_claims();
  retry(id);
  for (const std::string& key : for_queue) wake_queue(key, queue);
}

bool RemoteWaits::spans_partitions(const Wait& wait) const {
  return wait.partition == member::sequencer_of(runtime_.partitions());
}

bool RemoteWaits::retries_at_sequencer(const Wait& wait) const {
  if (!spans_partitions(wait) || wait.type == store::Type::stream) return false;
  // If an earlier key of the command is filled too, the pool's next client takes that element.
  const bool only_pops =
      wait.positions.size() > 1 || QUORIS_PLANTED("server: a pool retries BLMOVE in one partition");
  return !only_pops || wait.pool == nullptr || !wait.pool->has_many_blocked();
}

void RemoteWaits::fail_all() {
  for (Session* const session : connections_.clients().all()) {
    if (!waits_.all().contains(session->id())) continue;
    if (waits_.at(session->id()).is_read()) session->blocked().is_taking = false;
    connections_.clients().interrupt(*session, UnblockReason::isolated);
  }
}

void RemoteWaits::schedule_poll() {
  if (waits_.all().empty() || std::exchange(is_poll_scheduled_, true)) return;
  static_cast<void>(
      runtime_.env().timers.schedule(member::timing().blocked_poll_interval_us, [this] {
        is_poll_scheduled_ = false;
        watched_.clear();
        if (!QUORIS_PLANTED("server: a blocked client relies on notifications")) poll(false);
        schedule_poll();
      }));
}

void RemoteWaits::schedule_claims() {
  if (std::exchange(are_claims_scheduled_, true)) return;
  static_cast<void>(runtime_.env().timers.schedule(member::timing().claim_poll_interval_us, [this] {
    are_claims_scheduled_ = false;
    const auto claims = [](const auto& each) { return !each.second.queue.claim.empty(); };
    if (std::ranges::none_of(waits_.all(), claims)) return;
    poll(true);
    schedule_claims();
  }));
}

// Polls all awaited keys. Only a command can detect the new entries of a stream, so there all
// clients in XREAD retry, all stalled consumers, and the first other consumer of each queue.
void RemoteWaits::poll(bool claims_only) {
  WaitIndex::Queue polling;
  for (const auto& [key, waiters] : waits_.index().queues()) {
    if (key.type != store::Type::stream) {
      if (!claims_only) watch({key.db, key.name, key.type});
      continue;
    }
    const auto add_poll = [&, name = key.name](SessionId id) {
      Wait& wait = waits_.at(id);
      wait.note_filled(name);
      polling.emplace(wait.ticket, id);
    };
    std::map<QueueId, SessionId> pollers;
    for (const auto& [ticket, id] : waiters) {
      const Wait& wait = waits_.at(id);
      if (wait.queue.claim.empty() ? claims_only : runtime_.is_paused()) continue;
      if (connections_.clients().find(id)->is_leaving()) continue;
      if (wait.is_reader() || wait.is_stalled) {
        add_poll(id);
        continue;
      }
      pollers.try_emplace(wait.queue, id);
    }
    for (const auto& [queue, id] : pollers) add_poll(id);
  }
  for (const auto& [ticket, id] : polling) retry(id);
}

void RemoteWaits::Wait::note_filled(std::string_view key) {
  if (std::ranges::find(filled, key) == filled.end()) filled.emplace_back(key);
}

void RemoteWaits::watch(WaitKeyView key) {
  if (watched_.contains(key)) return;
  WaitKey polled{.db = key.db, .name = std::string(key.name), .type = key.type};
  watched_.insert(polled);
  Session& session = *connections_.clients().find(waits_.index().next(key)->session);
  RemoteRequestWriter content = begin_retry(runtime_, session, key);
  content.words({});
  const PartitionIndex partition{raw(runtime_.database_of(key.name))};
  Request request =
      Request::of({.read = Level::one, .write = Level::one}, partition, true, content.take());
  request.counted.reset();
  request.is_ordered = false;
  const auto ended = [this, polled = std::move(polled)](member::Outcome outcome,
                                                        std::string&& reply) {
    BlockingAnswer answer;
    const bool is_answered = outcome == member::Outcome::done && FieldReader(reply).get(answer);
    if (is_answered && answer.waits) return;
    watched_.erase(polled);
    if (is_answered) wake_queue(polled.name, {.database = polled.db, .type = polled.type});
  };
  router_.driver().send(session, std::move(request), ended);
}

// Wakes the queue's first client that is not stalled, and the stalled ones before it. A client that
// has a request in flight retries after the response.
void RemoteWaits::wake_queue(std::string_view key, const QueueId& queue, uint64_t after) {
  while (const auto next =
             waits_.index().next({.db = queue.database, .name = key, .type = queue.type}, after)) {
    after = next->ticket;
    Wait& wait = waits_.at(next->session);
    if (wait.queue != queue) continue;
    if (!wait.is_in_flight && connections_.clients().find(next->session)->is_leaving()) continue;
    wait.note_filled(key);
    const bool is_stalled = wait.is_stalled;
    retry(next->session);
    if (!is_stalled) return;
  }
}

// Wakes the clients blocked on the key, for every type: the notification doesn't name the type.
void RemoteWaits::wake(DbIndex database, std::string_view key) {
  for (auto at = watched_.lower_bound(WaitKeyView{.db = database, .name = key});
       at != watched_.end() && at->db == database && at->name == key;) {
    at = watched_.erase(at);
  }
  for (uint64_t after = 0;
       const auto next = starting_index_.next({.db = database, .name = key}, after);) {
    after = next->ticket;
    starting_.at(after).note_filled(key);
  }
  std::set<QueueId> queues;
  const auto wake_waiters = [&](const WaitKey& awaited, const WaitIndex::Queue& waiters) {
    // Only streams have several queues, or XREAD clients.
    if (awaited.type != store::Type::stream) {
      queues.insert({.database = database, .type = awaited.type});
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
  };
  waits_.index().for_each_queue(database, key, wake_waiters);
  for (const QueueId& queue : queues) wake_queue(key, queue);
}

// Retries the command with only the key that became ready first. Never unblocks the client itself.
void RemoteWaits::retry(SessionId id) {
  Session& session = *connections_.clients().find(id);
  Wait& wait = waits_.at(id);
  if (wait.is_in_flight || wait.filled.empty()) return;
  if (session.is_leaving()) return;  // an element popped for a closing client would be lost
  if (!wait.is_read() && (runtime_.is_paused() || runtime_.refuses_writes_of(session))) return;
  wait.is_in_flight = session.blocked().is_taking = true;
  wait.is_sequenced = retries_at_sequencer(wait);
  wait.asked = std::move(wait.filled.front());
  wait.filled.pop_front();
  HangUpWatch::Handle hang_up;
  if (wait.is_sequenced) hang_up = HangUpWatch{runtime_, connections_.clients(), id}.start();
  const auto ended = [this, id, ticket = wait.ticket, hang_up](member::Outcome outcome,
                                                               std::string&& reply) {
    on_response(id, ticket, outcome, std::move(reply));
  };
  const std::string refusal =
      exec_.rights().refusal(session, Rights::Way::direct, *wait.request.command, wait.arguments());
  // Report an ACL refusal from a timer: refusing the queued clients one by one would recurse.
  if (!refusal.empty()) {
    static_cast<void>(runtime_.env().timers.schedule(0, [ended, refusal] {
      ended(member::Outcome::uncertain, fmt::format("-{}\r\n", refusal));
    }));
    return;
  }
  RemoteRequestWriter content = begin_retry(runtime_, session, {wait.db, wait.asked, wait.type});
  const bool has_all_keys = wait.is_sequenced && !wait.has_met_other_type;
  content.words(has_all_keys ? wait.arguments() : wait.arguments_for(wait.asked));
  const PartitionIndex partition =
      wait.is_sequenced ? wait.partition : PartitionIndex{raw(runtime_.database_of(wait.asked))};
  Request request = Request::of(session.consistency, partition, wait.is_read(), content.take());
  router_.driver().send(session, std::move(request), ended);
}

void RemoteWaits::on_response(SessionId id, uint64_t ticket, member::Outcome outcome,
                              std::string&& reply) {
  if (!waits_.all().contains(id) || waits_.at(id).ticket != ticket) return;
  Session& session = *connections_.clients().find(id);
  Wait& wait = waits_.at(id);
  wait.is_in_flight = session.blocked().is_taking = false;
  if (outcome == member::Outcome::uncertain) {
    router_.driver().count_error(reply);
    return serve(id, std::move(reply));
  }
  BlockingAnswer answer;
  answer.waits = true;
  FieldReader reader(reply);
  if (outcome == member::Outcome::done && !reader.get(answer)) return;
  if (!answer.waits) {
    // As on a single node, a key that has got another type during the wait does not end it.
    const bool needs_one_key = wait.is_sequenced && answer.reply.starts_with("-WRONGTYPE") &&
                               !std::exchange(wait.has_met_other_type, true);
    if (!needs_one_key) return serve(id, std::move(answer.reply));
    wait.note_filled(wait.asked);
  } else if (outcome == member::Outcome::done && wait.is_sequenced) {
    watch({wait.db, wait.asked, wait.type});
  }
  if (!wait.is_reader()) update_stalled(wait, outcome);
  if (const auto reason = session.blocked().interruption) {
    return connections_.clients().unblock(session, *reason);
  }
  retry(id);
}

// A retry can fail where those of the clients behind it would succeed: they may use a lower
// consistency level, or need neither the sequencer nor this client's other keys.
void RemoteWaits::update_stalled(Wait& wait, member::Outcome outcome) {
  if (outcome == member::Outcome::done) {
    wait.is_stalled = false;
    return;
  }
  if (outcome != member::Outcome::unavailable && !wait.is_sequenced) return;
  if (std::exchange(wait.is_stalled, true)) return;
  if (wait.is_sequenced) stall_transactions_behind(wait);
  wake_queue(wait.asked, wait.queue, wait.ticket);
  for (const std::string& key : wait.filled) wake_queue(key, wait.queue, wait.ticket);
}

// Each failure at the sequencer takes seconds, so the clients that may share it retry together.
void RemoteWaits::stall_transactions_behind(const Wait& failed) {
  const WaitKeyView key{.db = failed.db, .name = failed.asked, .type = failed.type};
  for (uint64_t after = failed.ticket; const auto next = waits_.index().next(key, after);) {
    after = next->ticket;
    Wait& wait = waits_.at(next->session);
    if (!wait.is_stalled && !retries_at_sequencer(wait)) return;
    wait.is_stalled = true;
  }
}

void RemoteWaits::serve(SessionId id, std::string&& reply) {
  Wait& wait = waits_.at(id);
  wait.reply = std::move(reply);
  const QueueId queue = wait.queue;
  std::vector<std::string> keys;
  if (!wait.is_reader()) {
    wait.note_filled(wait.asked);
    // The command's order is the keys' priority.
    wait.for_each_key([&](std::string_view key) {
      if (std::erase(wait.filled, key) > 0) keys.emplace_back(key);
    });
  }
  connections_.clients().unblock(*connections_.clients().find(id), UnblockReason::ready);
  // Wake the next clients, because the keys may hold more elements.
  for (const std::string& key : keys) wake_queue(key, queue);
}

void RemoteWaits::forget(SessionId id) {
  const Wait wait = waits_.take(id);
  if (wait.pool != nullptr) pools_.unblock(*wait.pool);
  if (wait.is_reader()) return;
  // Pass this client's pending wake-ups on to the next client in the queue.
  const NodeNumber self = runtime_.cluster()->number();
  if (wait.is_in_flight) shared_.notifier().notify_key_ready(self, wait.db, wait.asked);
  for (const std::string& key : wait.filled)
    shared_.notifier().notify_key_ready(self, wait.db, key);
}

void RemoteWaits::end(SessionId id, resp::ReplyWriter& reply, UnblockReason reason) {
  if (reason == UnblockReason::ready) return reply.raw(waits_.at(id).reply);
  if (reason != UnblockReason::isolated) return write_unserved(reply, reason);
  reply.error(router_.cut_off_error(*connections_.clients().find(id)));
}

// --- on the primary -----------------------------------------------------------------------------

void RemoteWaits::note_interest(NodeNumber node, DbIndex db,
                                std::span<const std::string_view> keys) {
  if (exec_.sequenced() != nullptr) return;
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
  const DbIndex database = runtime_.layout().number_of(db);
  for (const NodeNumber node : nodes) shared_.notifier().notify_key_ready(node, database, key);
}

// After SWAPDB, wakes all clients blocked in either database, so that they recheck their keys.
void RemoteWaits::dbs_swapped(DbIndex a, DbIndex b) {
  if (a == b) return;
  for (const DbIndex db : {a, b}) {
    for (auto next = interests_.lower_bound({db, ""});
         next != interests_.end() && next->first.first == db;
         next = interests_.lower_bound({db, ""})) {
      key_filled(db, std::string(next->first.second));
    }
  }
}

}  // namespace quoris::server
