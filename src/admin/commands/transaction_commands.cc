#include "admin/commands/transaction_commands.h"

#include <utility>

#include "admin/modules.h"
#include "base/planted.h"
#include "base/units.h"
#include "command/errors.h"
#include "server/exec/node_context.h"
#include "server/exec/transaction_guard.h"
#include "server/exec/watching.h"
#include "switchover/foreign_sentinels.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

// Runs what was queued. Replies that the client does not want, or that nobody will read, take no
// memory: CLIENT REPLY counts from the command that gives it, and behind a connection's own end
// commands still run, in silence.
void run_queue(Modules& node, Session& session, resp::ReplyWriter& reply) {
  const Transaction& transaction = session.begin_exec();
  ByteChain dropped;
  // A writer of their own: their errors count for them, not for EXEC.
  resp::ReplyWriter inner(dropped, reply.protocol());
  bool muted = session.muted();
  TransactionGuard guard({node.runtime, node.storage, node.exec, session, transaction, reply});
  if (!muted) reply.array(transaction.queue.size());
  transaction.for_each([&](const command::Command& command, auto arguments) {
    inner.redirect(muted || session.closing() ? dropped : session.out());
    guard.run(command, arguments, inner,
              [&] { node.exec.dispatcher().call_queued(session, command, arguments, inner); });
    if (muted && session.reply_mode == ReplyMode::on) {
      session.out().splice(std::exchange(dropped, {}));  // CLIENT REPLY ON is answered
      muted = false;
    }
    if (session.reply_mode == ReplyMode::off) muted = true;
    // It passed its output limit.
    if (session.closes_now()) session.out().clear();
    dropped.clear();
  });
  static_cast<void>(guard.finish());
  const size_t freed = transaction.bytes;
  session.finish_exec();
  // The encoded batch takes the place of the queue.
  if (freed > kMiB) node.storage.budget().release_free_pages_for(freed);
}

}  // namespace

void handle_multi(NodeContext& context) {
  if (answer_foreign_sentinel(context)) return;
  Session& session = context.session();
  if (session.in_multi()) {
    context.reply().error(errors::kNestedMulti);
    return;
  }
  const bool outdated = watched_keys_changed(context.node().runtime, context.node().exec, session);
  session.begin_transaction();
  session.transaction()->outdated = outdated;
  context.reply().ok();
}

void handle_discard(NodeContext& context) {
  Session& session = context.session();
  if (!session.in_multi()) {
    context.reply().error(errors::kDiscardWithoutMulti);
    return;
  }
  session.end_transaction();
  session.unwatch();
  context.reply().ok();
}

void handle_exec(NodeContext& context) {
  if (answer_foreign_sentinel(context)) return;
  Session& session = context.session();
  resp::ReplyWriter& reply = context.reply();
  if (!session.in_multi()) {
    reply.error(errors::kExecWithoutMulti);
    return;
  }
  Modules& node = context.node();
  const bool broken = session.transaction()->broken;
  const bool changed =
      session.transaction()->outdated || watched_keys_changed(node.runtime, node.exec, session);
  // What runs waits for what it sees, command by command.
  if (changed && !broken) await_change(node.storage, node.exec, session, session.watched());
  session.unwatch();
  if (broken || changed) {
    const bool lacks_memory = session.transaction()->lacks_memory;
    session.end_transaction();
    if (lacks_memory) {
      reply.error(exec_memory_error());
    } else if (broken) {
      reply.error(errors::kExecAborted);
    } else {
      reply.null_array();
    }
    return;
  }
  run_queue(node, session, reply);
  node.runtime.refresh_time();
}

void handle_watch(NodeContext& context) {
  Session& session = context.session();
  if (session.in_multi()) {
    context.reply().error(errors::kWatchInsideMulti);
    return;
  }
  WatchedKeys& watched = session.watched();
  const store::Keyspace& keyspace = context.node().storage.store().db(session.db);
  for (size_t index = 1; index < context.count(); ++index) {
    const store::HashedKey key = keyspace.hashed(context.argument(index));
    if (watched.contains(session.db, key)) continue;
    watched.add(session.db, key, begin_watch(context.node().exec, session.db, key));
  }
  context.reply().ok();
}

void handle_unwatch(NodeContext& context) {
  context.session().unwatch();
  context.reply().ok();
}

}  // namespace quoris::server
