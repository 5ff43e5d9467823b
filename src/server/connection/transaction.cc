#include "server/connection/transaction.h"

#include <algorithm>

#include "server/node/node.h"
#include "server/runtime/caller.h"

namespace quoris::server {

QueuedCommand::QueuedCommand(const command::Command& queued,
                             std::span<const std::string_view> arguments)
    : command(&queued) {
  size_t size = 0;
  for (const std::string_view argument : arguments) size += argument.size();
  bytes.reserve(size);
  lengths.reserve(arguments.size());
  for (const std::string_view argument : arguments) {
    bytes += argument;
    lengths.push_back(static_cast<uint32_t>(argument.size()));
  }
}

void QueuedCommand::arguments(std::vector<std::string_view>& out) const {
  std::string_view rest = bytes;
  for (const uint32_t length : lengths) {
    out.push_back(rest.substr(0, length));
    rest.remove_prefix(length);
  }
}

void Transaction::add(const command::Command& command, std::span<const std::string_view> arguments,
                      uint32_t flags) {
  const QueuedCommand& queued = queue.emplace_back(command, arguments);
  bytes += sizeof(QueuedCommand) + queued.bytes.size() + arguments.size() * sizeof(uint32_t);
  flags_of_all |= flags;
}

store::Version version_now(Node& node, DbIndex db, const store::HashedKey& key) {
  return node.writer(db).watched_version(key);
}

bool have_changed(Node& node, const WatchedKeys& watched) {
  return watched.any_of([&](const WatchedKey& key) {
    return version_now(node, key.db, key.hashed()) != key.version;
  });
}

void await_change(Node& node, Caller& caller, const WatchedKeys& watched) {
  const Durability& durability = node.durability();
  if (!durability.is_behind()) return;
  store::Writer::Observed observed;
  watched.for_each([&](const WatchedKey& key) {
    const store::Version version = version_now(node, key.db, key.hashed());
    observed.newest = std::max(observed.newest, version);
    observed.absence = observed.absence || version == store::kNoVersion;
  });
  caller.await_log(durability.awaited_by(observed));
}

void run_transaction(Node& node, Caller& caller, const Transaction& transaction,
                     const WatchedKeys& watched, resp::ReplyWriter& reply,
                     std::vector<size_t>* ends) {
  QUORIS_ASSERT(caller.session() == nullptr);
  QUORIS_ASSERT(!transaction.broken);
  if (transaction.outdated || have_changed(node, watched)) {
    await_change(node, caller, watched);
    return reply.null_array();
  }
  reply.array(transaction.queue.size());
  caller.set_in_exec(true);
  transaction.for_each([&](const command::Command& command, auto arguments) {
    // Whether its user may do this was looked at where the client is.
    node.dispatcher().call(caller, command, arguments, {}, reply);
    if (ends != nullptr) ends->push_back(reply.out().size());
  });
  caller.set_in_exec(false);
  node.refresh_time();
}

}  // namespace quoris::server
