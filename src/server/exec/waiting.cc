#include "server/exec/waiting.h"

#include <algorithm>
#include <set>

#include "base/assert.h"
#include "command/errors.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {
void Waiting::add(Session& session, const command::Command& command,
                  std::span<const std::string_view> arguments,
                  const command::WaitRequest& request) {
  Waiter waiter{.ticket = next_ticket_++,
                .db = session.db,
                .type = request.type,
                .request = {command, arguments},
                .key_arguments = {},
                .again = WaitAgain::of(request)};
  for (uint32_t index = 0; index < arguments.size(); ++index) {
    const bool awaited = std::ranges::any_of(request.keys, [&](std::string_view key) {
      return key.data() == arguments[index].data() && key.size() == arguments[index].size();
    });
    if (awaited) waiter.key_arguments.push_back(index);
  }
  // The views of a request are of the command's arguments, never copies.
  QUORIS_ASSERT(waiter.key_arguments.size() >= request.keys.size());
  for (const std::string_view key : request.keys) {
    index_.add({session.db, key, request.type}, {.ticket = waiter.ticket, .session = session.id()});
  }
  const size_t bytes =
      sizeof(Waiter) - sizeof(QueuedCommand) + waiter.request.memory() + waiter.again.memory() +
      request.keys.size() * (sizeof(WaitIndex::Queues::value_type) + sizeof(WaitIndex::Waiter));
  const SessionId id = session.id();
  if (!waiter.again.claim().empty()) claimers_.insert(id);
  waiters_.emplace(id, std::move(waiter));
  connections_.clients().block(
      session, request.timeout_ms,
      [this, id](resp::ReplyWriter& reply, UnblockReason reason) { end(id, reply, reason); },
      bytes);
}

void Waiting::note_spent(const Session& session, uint64_t nanoseconds) {
  const auto found = waiters_.find(session.id());
  if (found != waiters_.end()) found->second.spent_ns = nanoseconds;
}

void Waiting::forget(const Session& session) {
  const auto found = waiters_.find(session.id());
  if (found != waiters_.end()) drop(found);
}

void Waiting::drop(Waiters::iterator found) {
  const Waiter& waiter = found->second;
  std::vector<std::string_view> arguments;
  waiter.request.arguments(arguments);
  for (const uint32_t index : waiter.key_arguments) {
    index_.remove({waiter.db, arguments[index], waiter.type}, waiter.ticket);
  }
  claimers_.erase(found->first);
  waiters_.erase(found);
}

// Ends a wait: the reply is written already if what it waited for has come.
void Waiting::end(SessionId id, resp::ReplyWriter& reply, UnblockReason reason) {
  const auto found = waiters_.find(id);
  QUORIS_ASSERT(found != waiters_.end());
  const Waiter& waiter = found->second;
  const size_t size_before = reply.out().size();
  if (reason == UnblockReason::client_unblock) {
    reply.error(command::errors::kUnblocked);
  } else if (reason != UnblockReason::ready) {
    reply.null_array();
  }
  if (reason != UnblockReason::ready) {
    exec_.dispatcher().note_wait_ended(*connections_.clients().find(id), waiter.request,
                                       waiter.spent_ns, reply.out().size() - size_before);
  }
  drop(found);
}

// --- filled keys --------------------------------------------------------------------------------

void Waiting::mark_ready(const WaitKey& key) {
  if (is_ready_.insert(key).second) ready_.push_back(key);
}

void Waiting::key_filled(DbIndex db, std::string_view key) {
  index_.for_each_queue(
      db, key, [this](const WaitKey& awaited, const auto& /*queue*/) { mark_ready(awaited); });
}

void Waiting::dbs_swapped(DbIndex a, DbIndex b) {
  for (const auto& [key, queue] : index_.queues()) {
    if (key.db != a && key.db != b) continue;
    if (is_filled(key) || key.type == store::Type::stream) mark_ready(key);
  }
}

bool Waiting::is_filled(const WaitKey& key) const {
  store::Keyspace& keyspace = storage_.store().db(key.db);
  const store::Entry* entry = keyspace.find(keyspace.hashed(key.name));
  return entry != nullptr && entry->type() == key.type && !entry->is_expired(runtime_.now_ms());
}

void Waiting::serve() {
  while (!ready_.empty()) {
    const WaitKey key = std::move(ready_.front());
    ready_.pop_front();
    is_ready_.erase(key);
    serve_key(key);
  }
}

void Waiting::retry_claims() {
  if (claimers_.empty()) return;
  for (const SessionId id : claimers_) {
    const Waiter& waiter = waiters_.at(id);
    for (const std::string& name : waiter.again.keys) {
      mark_ready({.db = waiter.db, .name = name, .type = waiter.type});
    }
  }
  serve();
}

void Waiting::serve_key(const WaitKey& key) {
  uint64_t last = 0;
  // Groups that have nothing to read, each with the CLAIM time for which that holds.
  std::set<std::pair<std::string, std::string>> idle;
  while (is_filled(key) || key.type == store::Type::stream) {
    const auto next = index_.next({key.db, key.name, key.type}, last);
    if (!next) return;
    last = next->ticket;
    const SessionId id = next->session;
    const WaitAgain& again = waiters_.at(id).again;
    const std::pair<std::string, std::string> line(again.group(), again.claim());
    if (idle.contains(line)) continue;
    if (!serve_waiter(id, key.name) && !line.first.empty()) idle.insert(line);
  }
}

bool Waiting::serve_waiter(SessionId id, const std::string& ready_key) {
  Session* session = connections_.clients().find(id);
  QUORIS_ASSERT(session != nullptr);
  if (session->is_leaving()) return true;
  const Waiter& waiter = waiters_.at(id);
  std::vector<std::string_view> sent;
  waiter.request.arguments(sent);
  std::vector<std::string_view> arguments = sent;
  for (const uint32_t index : waiter.key_arguments) arguments[index] = ready_key;
  if (waiter.again.is_set()) arguments = waiter.again.arguments(ready_key);
  const bool replied = exec_.dispatcher().run_again(*session, {.command = *waiter.request.command,
                                                               .arguments = arguments,
                                                               .sent = sent,
                                                               .spent_ns = waiter.spent_ns});
  if (replied) connections_.clients().unblock(*session, UnblockReason::ready);
  return replied;
}

}  // namespace quoris::server
