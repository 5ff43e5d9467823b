#include "sites/journal/journal_client.h"

#include <algorithm>
#include <optional>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/replication.h"
#include "routing/remote_request.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

// The connection numbers of the requests. Sessions have neither.
constexpr uint64_t kJournalReadLane = (uint64_t{1} << 63) + 0x6A00;
constexpr uint64_t kJournalWriteLane = kJournalReadLane + 1;

constexpr uint64_t kJournalAwaitUs = 1'000'000;
// A waiting reader asks the owner this often. One with a replica also sees the journal grow.
constexpr uint64_t kJournalPollUs = 10'000;
constexpr uint64_t kJournalPollWithReplicaUs = 100'000;
constexpr uint64_t kJournalMapPollUs = 2'000;

}  // namespace

uint64_t JournalClient::now_us() const { return runtime_.env().clock.monotonic_ns() / kNsPerUs; }

void JournalClient::later(uint64_t delay_us, std::function<void()> task) {
  static_cast<void>(
      runtime_.env().timers.schedule(delay_us, [self = self_.ref(), task = std::move(task)] {
        JournalClient* const client = self.get();
        if (client == nullptr) return;
        client->runtime_.refresh_time();
        task();
      }));
}

void JournalClient::finish(JournalAnswer answer, Done done) {
  if (answer.outcome != JournalOutcome::unavailable) last_status_ = answer.status;
  later(0, [answer = std::move(answer), done = std::move(done)]() mutable {
    if (done) done(std::move(answer));
  });
}

// --- requests -----------------------------------------------------------------------------------

void JournalClient::submit(JournalRequest request, Done done) {
  using Action = JournalRequest::Action;
  if (request.action == Action::read) {
    done = [this, request, done = std::move(done)](JournalAnswer&& answer) mutable {
      read_fallback(request, std::move(answer), std::move(done));
    };
  } else if (runtime_.cluster() != nullptr &&
             (request.action == Action::start || request.action == Action::promote)) {
    done = [this, done = std::move(done)](JournalAnswer&& answer) mutable {
      await_map(std::move(answer), std::move(done), now_us() + member::Timeouts::kDefaultUs);
    };
  }
  // The caller may be inside a command, or inside the data path.
  later(0, [this, request = std::move(request), done = std::move(done)]() mutable {
    const WriteGate& gate = runtime_.gate();
    if (!gate.allows(GateAction::read_store) || !gate.allows(GateAction::run_requests)) {
      return finish({}, std::move(done));
    }
    if (runtime_.cluster() == nullptr) return serve_here(request, std::move(done));
    send(std::move(request), std::move(done));
  });
}

void JournalClient::send(JournalRequest request, Done done) {
  member::Replication* const replication = runtime_.replication();
  if (replication == nullptr) {
    return finish({.outcome = JournalOutcome::unsupported}, std::move(done));
  }
  // The split waits until no request is open.
  if (!runtime_.gate().allows(GateAction::route)) return finish({}, std::move(done));
  std::string local = storage_.journal().read_unconfirmed(request);
  RemoteRequestWriter writer(RemoteRequestKind::journal, ForwardedCaller("", ""));
  writer.word(encode_fields(request));
  std::string().swap(request.bytes);  // the owner may be this node, and run the request at once
  replication->requests().submit(
      {.connection =
           request.action == JournalRequest::Action::read ? kJournalReadLane : kJournalWriteLane,
       .read = QUORIS_PLANTED("journal: uncommitted bytes are served") ? Level::one : Level::quorum,
       .is_read = request.is_read(),
       .content = writer.take()},
      [self = self_.ref(), local = std::move(local), done = std::move(done)](
          member::Outcome outcome, const std::string& reply) mutable {
        std::optional<JournalAnswer> answer;
        if (outcome == member::Outcome::done) answer = decode_fields<JournalAnswer>(reply);
        if (answer && answer->confirms_local) answer->bytes = std::move(local);
        JournalClient* const client = self.get();
        if (client != nullptr)
          client->finish(std::move(answer).value_or(JournalAnswer()), std::move(done));
      });
}

void JournalClient::serve_here(const JournalRequest& request, Done done) {
  Durability& durability = storage_.durability();
  if (!storage_.journal().is_owner() ||
      (!request.is_read() && !runtime_.gate().allows(GateAction::maintain))) {
    return finish({}, std::move(done));
  }
  JournalAnswer answer = storage_.journal().serve(request);
  storage_.outbox().end_turn();
  unlogged_.push_back({.position = durability.awaited_by_all(),
                       .answer = std::move(answer),
                       .done = std::move(done)});
  release();
}

void JournalClient::read_fallback(const JournalRequest& read, JournalAnswer answer, Done done) {
  if (answer.outcome != JournalOutcome::trimmed || !fallback_) return done(std::move(answer));
  fallback_(answer.status, read, [this, answer, done = std::move(done)](std::string bytes) mutable {
    if (!bytes.empty()) answer.outcome = JournalOutcome::done;
    answer.bytes = std::move(bytes);
    finish(std::move(answer), std::move(done));
  });
}

void JournalClient::await_map(JournalAnswer answer, Done done, uint64_t until_us) {
  const uint64_t generation = answer.status.header.generation;
  if (generation == 0 || generation == storage_.journal().map_generation())
    return done(std::move(answer));
  if (now_us() >= until_us) return done({});
  later(kJournalMapPollUs,
        [this, answer = std::move(answer), done = std::move(done), until_us]() mutable {
          await_map(std::move(answer), std::move(done), until_us);
        });
}

// --- waiting ------------------------------------------------------------------------------------

void JournalClient::await(JournalRequest read, Done done) {
  read.action = JournalRequest::Action::read;
  attempt(
      {.read = std::move(read), .done = std::move(done), .until_us = now_us() + kJournalAwaitUs});
}

void JournalClient::attempt(Waiter waiter) {
  JournalRequest read = waiter.read;
  submit(std::move(read), [this, waiter = std::move(waiter)](JournalAnswer&& answer) mutable {
    if (!answer.is_done() || answer.status.end > waiter.read.offset ||
        answer.status.header.id != waiter.read.id || now_us() >= waiter.until_us) {
      return waiter.done(std::move(answer));
    }
    const store::JournalStatus& local = storage_.journal().status();
    const bool is_in_step = local.header.id == waiter.read.id && local.end == waiter.read.offset;
    const uint64_t delay_us = is_in_step ? kJournalPollWithReplicaUs : kJournalPollUs;
    waiter.retry_us = now_us() + delay_us;
    waiter.local_end = local.end;
    waiters_.push_back(std::move(waiter));
    // A timer may fire up to a millisecond early.
    later(delay_us + kUsPerMs, [this] { poll(); });
  });
}

void JournalClient::release() {
  const Durability& durability = storage_.durability();
  for (; !unlogged_.empty(); unlogged_.pop_front()) {
    Unlogged& first = unlogged_.front();
    const bool is_logged = first.position <= durability.acknowledged();
    if (!is_logged && !durability.gives_up()) break;
    finish(is_logged ? std::move(first.answer) : JournalAnswer(), std::move(first.done));
  }
  const uint64_t now = now_us();
  const uint64_t local_end = storage_.journal().status().end;
  for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
    if (now < waiter->retry_us && local_end == waiter->local_end) {
      ++waiter;
      continue;
    }
    attempt(std::move(*waiter));
    waiter = waiters_.erase(waiter);
  }
}

// --- status -------------------------------------------------------------------------------------

store::JournalStatus JournalClient::last_status() const {
  LocalJournal& local = storage_.journal();
  return local.status().is_on() || !local.is_on() ? local.status() : last_status_;
}

void JournalClient::tick() {
  poll();
  LocalJournal& local = storage_.journal();
  if (!local.is_on() || local.status().is_on() || std::exchange(is_refreshing_, true)) return;
  submit({}, [this](const JournalAnswer& /*answer*/) { is_refreshing_ = false; });
}

void JournalClient::report_tables(TableSizes& tables) const {
  // The disk backlog and a standby's applier read even without a follower.
  constexpr uint64_t kOwnReaders = 2;
  tables.add("journal_reads", waiters_.size() + unlogged_.size(), kOwnReaders);
  storage_.journal().report_tables(tables);
}

}  // namespace quoris::server
