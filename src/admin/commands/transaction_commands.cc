#include "admin/commands/transaction_commands.h"

#include <optional>
#include <utility>
#include <vector>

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

// One EXEC on the client's own node.
class QueueRun {
 public:
  using Arguments = TransactionGuard::Arguments;

  QueueRun(Modules& node, Session& session, const Transaction& transaction,
           resp::ReplyWriter& reply)
      : node_(node),
        session_(session),
        transaction_(transaction),
        reply_(reply),
        guard_({node.runtime, node.storage, node.exec, session, transaction, reply}) {}

  void run() {
    if (guard_.defers()) [[unlikely]]
      run_ahead();
    if (!guard_.is_aborted()) run_in_order();
    if (guard_.finish() || !libraries_) return;
    if (const Status restored = node_.exec.functions().replace(std::move(*libraries_)); !restored) {
      node_.runtime.log().write(LogLevel::warning,
                                "an aborted transaction has changed the functions, and they can't "
                                "be restored: {}. Check the disk and FUNCTION LIST",
                                restored.error().message);
    }
  }

 private:
  // A command that can't be undone, and the replies from there to the next one.
  struct Deferred {
    DbIndex db;
    ByteChain later_replies{};
  };

  [[nodiscard]] bool is_irreversible(const command::Command& command) const {
    return node_.exec.transaction_memory().kind_of(command) == QueuedKind::irreversible;
  }

  void call(const command::Command& command, Arguments arguments) {
    guard_.run(command, arguments, inner_, [&] {
      if (changes_functions(command) && !libraries_ && node_.runtime.cluster() == nullptr)
          [[unlikely]]
        libraries_ = node_.exec.functions().libraries().all();
      node_.exec.dispatcher().call_queued(session_, command, arguments, inner_);
    });
  }

  // Runs the commands that can abort the transaction, but not the irreversible ones among them.
  void run_ahead() {
    transaction_.for_each([&](const command::Command& command, Arguments arguments) {
      if (ahead_ >= guard_.guarded()) return;
      ++ahead_;
      if (is_irreversible(command)) {
        deferred_.push_back({.db = session_.db});
        return guard_.skip();
      }
      inner_.redirect(deferred_.empty() ? first_replies_ : deferred_.back().later_replies);
      call(command, arguments);
    });
  }

  // Replies that the client does not want, or that nobody will read, take no memory: CLIENT REPLY
  // counts from the command that gives it, and behind a connection's own end commands still run,
  // in silence.
  void run_in_order() {
    if (!is_muted_) reply_.array(transaction_.queue.size());
    if (ahead_ > 0) output().splice(std::move(first_replies_));
    const bool was_tracking = session_.tracking() != nullptr && session_.tracking()->is_on;
    auto deferred = deferred_.begin();
    size_t position = 0;
    transaction_.for_each([&](const command::Command& command, Arguments arguments) {
      inner_.redirect(output());
      if (position++ >= ahead_) [[likely]] {
        call(command, arguments);
        end_reply();
      } else if (is_irreversible(command)) {
        run_deferred(command, arguments, *deferred++);
      } else if (!was_tracking && node_.exec.tracking().is_on()) {
        // A read behind CLIENT TRACKING ON has run before it, and may be outdated already.
        node_.exec.tracking().note_unfollowed(session_, command, arguments);
      }
    });
  }

  void run_deferred(const command::Command& command, Arguments arguments, Deferred& deferred) {
    const DbIndex db = std::exchange(session_.db, deferred.db);
    node_.exec.dispatcher().call_queued(session_, command, arguments, inner_);
    session_.db = db;
    end_reply();
    output().splice(std::move(deferred.later_replies));
    node_.connections.replies().check_limit(session_);
    end_reply();
  }

  [[nodiscard]] ByteChain& output() {
    return is_muted_ || session_.closing() ? dropped_ : session_.out();
  }

  void end_reply() {
    if (is_muted_ && session_.reply_mode == ReplyMode::on) {
      session_.out().splice(std::exchange(dropped_, {}));  // CLIENT REPLY ON is answered
      is_muted_ = false;
    }
    if (session_.reply_mode == ReplyMode::off) is_muted_ = true;
    // It passed its output limit.
    if (session_.closes_now()) session_.out().clear();
    dropped_.clear();
  }

  Modules& node_;
  Session& session_;
  const Transaction& transaction_;
  resp::ReplyWriter& reply_;
  TransactionGuard guard_;
  ByteChain dropped_;
  // A writer of their own: their errors count for them, not for EXEC.
  resp::ReplyWriter inner_{dropped_, reply_.protocol()};
  bool is_muted_ = session_.muted();
  size_t ahead_ = 0;         // the commands that run_ahead() has run or deferred
  ByteChain first_replies_;  // before the first deferred command
  std::vector<Deferred> deferred_;
  std::optional<script::LibrarySet> libraries_;  // before the first change
};

void run_queue(Modules& node, Session& session, resp::ReplyWriter& reply) {
  const Transaction& transaction = session.begin_exec();
  QueueRun(node, session, transaction, reply).run();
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
  Runtime& runtime = context.node().runtime;
  // All keyspaces hash alike.
  const store::Keyspace& keyspace = context.node().storage.store().db(DbIndex{0});
  for (size_t index = 1; index < context.count(); ++index) {
    const store::HashedKey key = keyspace.hashed(context.argument(index));
    if (watched.contains(session.db, key)) continue;
    // In a cluster, WATCH runs here only if this node is the primary of its keys.
    const DbIndex db =
        runtime.replication() == nullptr ? session.db : runtime.database_of(key.bytes, session.db);
    watched.add(session.db, key, begin_watch(context.node().exec, db, key));
  }
  context.reply().ok();
}

void handle_unwatch(NodeContext& context) {
  context.session().unwatch();
  context.reply().ok();
}

}  // namespace quoris::server
