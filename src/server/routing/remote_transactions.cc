#include "server/routing/remote_transactions.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "base/field_codec.h"
#include "command/errors.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/routing/gathering.h"
#include "server/routing/router.h"
#include "server/routing/sort_patterns.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace errors = command::errors;

namespace {

bool is_about_data(const command::Command& command) { return command.spec->handler != nullptr; }

bool may_write(Session& session) {
  return std::ranges::any_of(session.transaction()->queue, [](const QueuedCommand& queued) {
    return is_about_data(*queued.command) && queued.command->may_change_data();
  });
}

// Whose rules count while the queue runs; null: nobody's.
const access::User* user_of_queue(Session& session) {
  const bool needs_any =
      std::ranges::any_of(session.transaction()->queue,
                          [](const QueuedCommand& queued) { return needs_rules(*queued.command); });
  return needs_any ? session.bound_by : nullptr;
}

// Watches `keys` at the versions that their primary has reported in `part`.
void add_watched(Storage& storage, WatchedKeys& watched, std::span<const std::string> keys,
                 const Gathering::Part& part) {
  std::vector<uint64_t> versions;
  FieldReader reader(part.reply);
  const bool is_answer = part.outcome == member::Outcome::done && reader.get(versions);
  if (!is_answer || versions.size() != keys.size()) return watched.spoil();
  for (size_t i = 0; i < keys.size(); ++i) {
    const store::HashedKey key = storage.store().db(DbIndex{0}).hashed(keys[i]);
    if (watched.contains(DbIndex{0}, key)) continue;
    watched.add(DbIndex{0}, key, store::Version{versions[i]});
  }
}

}  // namespace

// --- WATCH --------------------------------------------------------------------------------------

void RemoteTransactions::watch(Session& session, std::span<const std::string_view> keys) {
  std::map<PartitionIndex, std::vector<std::string>> shares;
  for (const std::string_view key : keys) {
    shares[topology::partition_of(topology::slot_of(key), router_.partitions())].emplace_back(key);
  }
  std::vector<std::vector<std::string>> asked;
  asked.reserve(shares.size());
  for (auto& [partition, share] : shares) asked.push_back(share);
  const SlotId slot = connections_.replies().open_slot(session);
  connections_.replies().hold(session);
  const auto gathering =
      Gathering::of(shares.size(), [this, slot, asked](std::vector<Gathering::Part>& parts) {
        // Not by the replies: they are binary, and one may begin like an error.
        const auto failed = std::ranges::find_if(parts, [](const Gathering::Part& part) {
          return part.outcome != member::Outcome::done;
        });
        if (Session* const watcher = connections_.clients().find(slot.session)) {
          for (size_t i = 0; i < parts.size(); ++i) {
            add_watched(storage_, watcher->watched(), asked[i], parts[i]);
          }
        }
        connections_.replies().fill(
            slot, failed == parts.end() ? "+OK\r\n" : std::string_view(failed->reply));
      });
  size_t index = 0;
  for (const auto& [partition, share] : shares) {
    RemoteRequestWriter request(RemoteRequestKind::versions, session);
    request.number(share.size());
    for (const std::string& key : share) request.word(key);
    router_.ask(session, partition, true, request.take(), gathering->part(index++));
  }
}

// --- EXEC ---------------------------------------------------------------------------------------

std::optional<PartitionIndex> RemoteTransactions::partition_of(Session& session,
                                                               resp::ReplyWriter& reply) const {
  if (router_.partitions() == 1) return PartitionIndex{0};
  std::optional<Slot> slot;
  bool is_one = true;
  const auto note = [&](std::string_view key) {
    const Slot of_key = topology::slot_of(key);
    is_one = is_one && (!slot || *slot == of_key);
    slot = of_key;
  };
  session.transaction()->for_each([&](const command::Command& command, auto arguments) {
    if (!is_about_data(command)) return;
    const auto keys = command::find_keys(command, arguments);
    // Of the whole database a part can't speak.
    is_one = is_one && keys && !keys->empty();
    if (!keys) return;
    for (const command::FoundKey& key : *keys) note(arguments[key.position]);
    is_one = is_one && patterns_stay_in(*slot, command, arguments);
  });
  if (session.is_watching()) {
    session.watched().for_each([&](const WatchedKey& key) { note(key.key); });
  }
  if (is_one && slot) return topology::partition_of(*slot, router_.partitions());
  reply.error(errors::kCrossSlot);
  return std::nullopt;
}

bool RemoteTransactions::execute(Session& session, resp::ReplyWriter& reply) {
  if (!session.in_multi() || session.transaction()->broken) return false;
  if (session.transaction()->outdated) return false;  // a WATCH has failed
  const bool has_data = std::ranges::any_of(
      session.transaction()->queue,
      [](const QueuedCommand& queued) { return is_about_data(*queued.command); });
  if (!has_data && !session.is_watching()) return false;
  const bool is_refused = router_.refuse_if_cut_off(session, may_write(session), reply);
  std::optional<PartitionIndex> partition;
  if (!is_refused) partition = partition_of(session, reply);
  const access::User* const user = user_of_queue(session);
  if (!partition) {
    session.end_transaction();
    session.unwatch();
    return true;
  }
  const PartitionIndex target = *partition;
  RemoteRequestWriter request(RemoteRequestKind::transaction, session, user);
  request.number(session.is_watching() ? session.watched().size() : 0);
  if (session.is_watching()) {
    session.watched().for_each([&](const WatchedKey& key) {
      request.word(key.key);
      request.number(raw(key.version));
    });
  }
  bool is_read = true;
  const auto answered = std::make_shared<Answered>();
  std::vector<std::string_view> scratch;
  size_t next = 0;
  session.transaction()->for_each([&](const command::Command& command, auto arguments) {
    const size_t place = next++;
    if (!is_about_data(command)) return;
    std::string error = exec_.rights().refusal(session, Rights::Way::in_exec, command, arguments);
    if (!error.empty()) {
      answered->refused.emplace(place, std::move(error));
      return;
    }
    request.words(exec_.scripts().for_others(command, arguments, scratch));
    is_read = is_read && !command.may_change_data();
  });
  answered->transaction = std::move(*session.transaction());
  session.end_transaction();
  session.unwatch();
  answered->slot = connections_.replies().open_slot(session);
  connections_.replies().hold(session);
  auto ended = [this, answered](member::Outcome outcome, std::string&& reply_bytes) {
    FieldReader reader(reply_bytes);
    const bool is_answer = outcome == member::Outcome::done && reader.get(answered->answer);
    if (!is_answer) answered->answer = {.ran = false, .replies = {reply_bytes}};
    finish(*answered);
  };
  if (!is_read && (answered->transaction.flags_of_all & command::readonly) != 0) {
    router_.ask_mixed(session, target, request.take(), std::move(ended));
  } else {
    router_.ask(session, target, is_read, request.take(), std::move(ended));
  }
  return true;
}

void RemoteTransactions::finish(Answered& answered) {
  if (!answered.answer.ran) {
    return connections_.replies().fill(answered.slot,
                                       std::string_view(answered.answer.replies.front()));
  }
  if (answered.answer.replies.size() != answered.transaction.queue.size()) {
    waiting_.push_back(std::move(answered));
    return;
  }
  ByteChain all;
  all.append('*' + std::to_string(answered.answer.replies.size()) + "\r\n");
  for (const std::string& one : answered.answer.replies) all.append(one);
  connections_.replies().fill(answered.slot, std::move(all));
}

void RemoteTransactions::run_waiting() {
  std::vector<Answered> waiting;
  waiting.swap(waiting_);
  for (Answered& answered : waiting) {
    Session* const session = connections_.clients().find(answered.slot.session);
    if (session == nullptr) continue;
    ByteChain all;
    storage_.outbox().begin();
    session->set_in_exec(true);
    run_here(*session, answered, all);
    session->set_in_exec(false);
    storage_.outbox().end();
    connections_.replies().fill(answered.slot, std::move(all));
  }
}

void RemoteTransactions::run_here(Session& session, Answered& answered, ByteChain& out) {
  resp::ReplyWriter reply(out, session.protocol);
  reply.array(answered.transaction.queue.size());
  auto next = answered.answer.replies.begin();
  size_t place = 0;
  answered.transaction.for_each([&](const command::Command& command, auto arguments) {
    const auto refused = answered.refused.find(place++);
    if (refused != answered.refused.end()) {
      reply.error(refused->second);
      runtime_.count_error(reply.last_error_code());
    } else if (!is_about_data(command)) {
      exec_.dispatcher().call_queued(session, command, arguments, reply);
    } else if (next != answered.answer.replies.end()) {
      reply.raw(*next++);
    }
  });
}

}  // namespace quoris::server
