#include "server/exec/transaction_guard.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/chain_cap.h"
#include "base/planted.h"
#include "base/text.h"
#include "command/errors.h"
#include "search/admission.h"
#include "server/exec/command_memory.h"
#include "server/exec/exec.h"
#include "server/exec/search/search_calls.h"
#include "server/storage/indexing.h"

namespace quoris::server {
namespace {

bool has_set_with_get(const TransactionMemory& memory, const Transaction& transaction) {
  const auto is_get = [](std::string_view word) { return equals_ignoring_case(word, "GET"); };
  bool found = false;
  transaction.for_each([&](const command::Command& command, auto arguments) {
    found = found || (memory.kind_of(command) == QueuedKind::set &&
                      std::ranges::any_of(arguments.subspan(3), is_get));
  });
  return found;
}

// Returns the number of commands up to the last write that an index may refuse.
size_t end_of_large_documents(Exec& exec, const Transaction& transaction) {
  if (transaction.bytes + total_length(transaction.borrowed) <= search::kLargeDocumentBytes)
    return 0;
  size_t count = 0;
  size_t end = 0;
  transaction.for_each([&](const command::Command& command, auto arguments) {
    ++count;
    if (exec.search().is_large_document(command, arguments)) end = count;
  });
  return end;
}

size_t queued_argument_count(const Transaction& transaction, size_t index) {
  return transaction.borrowed.empty() ? transaction.queue[index].lengths.size()
                                      : transaction.borrowed_counts[index];
}

bool is_data_write(const command::Command& command) {
  return command.spec->handler != nullptr && command.may_change_data();
}

// A script may have effects outside the data, so it must not run twice.
bool is_in_dry_run(const command::Command& command) {
  return command.spec->handler != nullptr &&
         command.spec->group != command::CommandGroup::scripting;
}

}  // namespace

std::string exec_memory_error() {
  return std::string(command::errors::kExecAbortedBecause) + kNoMemoryForCommand;
}

TransactionGuard::TransactionGuard(const Parts& parts)
    : parts_(parts),
      memory_(parts.exec.transaction_memory()),
      reply_start_(parts.reply.out().size()),
      first_db_(parts.caller.db) {
  // A source's transaction is admitted or retried as a whole, and its commands are not checked.
  if (parts.caller.policy.is_replayed) return;
  const Method method = plan();
  const Transaction& transaction = parts.transaction;
  if (RequestMemory& requests = parts.exec.request_memory();
      requests.needs_admission(transaction.bytes + transaction.borrowed_bytes)) [[unlikely]] {
    const auto peak = requests.admit_run(parts.caller, transaction, method != Method::none);
    if (!peak) {
      state_ = State::aborted;
      return;
    }
    admitted_ = *peak;
  }
  if (admitted_ > 0 || method != Method::none) promise_.emplace(parts.storage.budget());
  if (method == Method::undo) begin_undo();
  if (method != Method::dry_run) return;
  if (!QUORIS_PLANTED("server: an irreversible MULTI has no dry run") && !passes_dry_run()) {
    state_ = State::aborted;
  }
  memory_.must_finish = true;
}

TransactionGuard::Method TransactionGuard::plan() {
  const Transaction& transaction = parts_.transaction;
  Method method = Method::none;
  Method so_far = Method::none;  // what an abort at the current command would take
  Method at_read = Method::none;
  size_t read_end = 0;
  bool knows_sets = false;
  bool sets_reply = false;
  const size_t documents_end =
      parts_.storage.indexing().is_used() ? end_of_large_documents(parts_.exec, transaction) : 0;
  for (size_t i = 0; i < transaction.queue.size(); ++i) {
    const QueuedKind kind = memory_.kind_of(*transaction.queue[i].command);
    if (kind == QueuedKind::inert) continue;
    if (kind == QueuedKind::read) {
      read_end = i + 1;
      at_read = so_far;
      continue;
    }
    so_far = std::max(so_far, kind == QueuedKind::irreversible ? Method::dry_run : Method::undo);
    const bool has_options = kind == QueuedKind::set && queued_argument_count(transaction, i) > 3;
    if (has_options && !std::exchange(knows_sets, true)) {
      sets_reply = has_set_with_get(memory_, transaction);
    }
    if (kind == QueuedKind::refusable || (has_options && sets_reply) || i + 1 == documents_end) {
      guarded_ = i + 1;
      method = so_far;
    } else if (read_end > guarded_ && is_data_write(*transaction.queue[i].command)) {
      guarded_ = read_end;
      method = at_read;
    }
  }
  return method;
}

// --- promises ------------------------------------------------------------------------------------

// Keeps the next command from taking the memory that the open batch and the later commands need.
void TransactionGuard::promise_the_rest(const command::Command& command, Arguments arguments) {
  if (admitted_ > 0) {
    RequestCost cost;
    cost.add(command, arguments);
    RequestCost::Path path = parts_.exec.request_memory().path(false);
    path.backlog_bytes = 0;  // the size of the whole batch decides that
    admitted_ = net_growth(admitted_, cost.need(path).allocated);
  }
  // A standalone node frees the queue before it encodes the batch.
  memory_.promised_batch =
      net_growth(parts_.storage.outbox().open_bytes(), parts_.transaction.bytes);
  const uint64_t bytes = admitted_ + memory_.promised_batch;
  if (QUORIS_PLANTED("memory: a MULTI promises nothing")) return;
  promise_->set(dry_run_ ? std::max(bytes, rest_of_dry_run(command)) : bytes);
}

// Returns 0 for a command that has passed the dry run, because the peak is there for it.
uint64_t TransactionGuard::rest_of_dry_run(const command::Command& command) {
  if (done_ >= guarded_) return 0;
  DryRun& run = *dry_run_;
  const uint64_t heap = parts_.storage.used_memory();
  if (run.heap_before != 0) run.peak = net_growth(run.peak, net_growth(heap, run.heap_before));
  const bool has_passed =
      is_in_dry_run(command) && !std::ranges::binary_search(run.refused_reads, done_ + 1);
  run.heap_before = has_passed ? heap : 0;
  return has_passed ? 0 : run.peak;
}

// --- the undo log --------------------------------------------------------------------------------

// An outer scope is that of a request that may be redirected, or of the sequencer's run.
void TransactionGuard::begin_undo() {
  UndoScope& undo = parts_.exec.undo();
  memory_.script_timeout = {};
  owns_scope_ = !undo.is_active();
  start_ = owns_scope_ ? undo.begin(SIZE_MAX) : undo.savepoint();
  undo.begin_guard([this](size_t bytes) {
    return parts_.exec.request_memory().take(parts_.caller, "exec", bytes, "its undo log");
  });
}

void TransactionGuard::after_undoable_command() {
  if (state_ == State::aborted) return;
  UndoScope& undo = parts_.exec.undo();
  if (done_ < guarded_) undo.enforce_limit();
  if (undo.is_refused() || (!memory_.script_timeout.empty() && undo.is_active())) {
    state_ = State::aborted;
  } else if (done_ == guarded_ || !undo.is_active()) {
    memory_.must_finish = !undo.is_active();  // DEBUG in a script commits
    end_undo();
  }
}

void TransactionGuard::end_undo() {
  start_.reset();
  parts_.exec.undo().end_guard();
  if (owns_scope_) parts_.exec.undo().commit();
}

// --- the dry run ---------------------------------------------------------------------------------

bool TransactionGuard::passes_dry_run() {
  Caller& caller = parts_.caller;
  QUORIS_ASSERT(caller.session() != nullptr);  // a primary gets only commands that can be undone
  UndoScope& undo = parts_.exec.undo();
  begin_undo();
  auto run = std::make_unique<DryRun>();
  const uint64_t admitted = admitted_;
  const uint64_t heap_before = memory_.heap_peak = parts_.storage.used_memory();
  const bool no_touch = std::exchange(caller.no_touch, true);
  ByteChain replies;
  resp::ReplyWriter reply(replies, parts_.reply.protocol());
  bool passes = true;
  parts_.transaction.for_each([&](const command::Command& command, auto arguments) {
    if (!passes || ++done_ > guarded_) return;
    promise_the_rest(command, arguments);
    if (!try_command(command, arguments, reply)) {
      passes = !undo.is_refused() && !is_essential(command, arguments);
      run->refused_reads.push_back(done_);
    }
    memory_.heap_peak = std::max(memory_.heap_peak, parts_.storage.used_memory());
  });
  undo.roll_back(*start_);
  parts_.runtime.stats().keyspace = start_->stats;
  end_undo();
  run->peak = memory_.heap_peak - heap_before;
  dry_run_ = std::move(run);
  admitted_ = admitted;
  caller.no_touch = no_touch;
  caller.db = first_db_;
  done_ = 0;
  return passes;
}

// Returns false if the command was refused for memory.
bool TransactionGuard::try_command(const command::Command& command, Arguments arguments,
                                   resp::ReplyWriter& reply) {
  const command::CommandSpec& spec = *command.spec;
  if (spec.name == "SELECT") {
    const auto db = static_cast<uint64_t>(parse_int64(arguments[1]).value_or(-1));
    if (db < parts_.runtime.client_databases()) parts_.caller.db = static_cast<DbIndex>(db);
  }
  if (!is_in_dry_run(command)) return true;
  const uint64_t errors = reply.errors();
  const uint64_t refusals = memory_.refusals;
  parts_.exec.dispatcher().run_unreported(parts_.caller, command, arguments, reply);
  return (memory_.refusals == refusals || reply.errors() == errors) &&
         !parts_.exec.undo().is_refused();
}

// --- refusals ------------------------------------------------------------------------------------

// Returns true if the transaction must not continue without the command that has just run.
bool TransactionGuard::is_essential(const command::Command& command, Arguments arguments) {
  if (command.may_change_data()) return true;
  if (done_ > guarded_) return false;
  if (!last_writes_) {
    last_writes_ = std::make_unique<LastWrites>();
    size_t position = 0;
    parts_.transaction.for_each([&](const command::Command& queued, auto words) {
      ++position;
      if (!is_data_write(queued)) return;
      const std::set<std::string_view> keys = keys_named_by(queued, words);
      if (keys.empty()) last_writes_->of_any_key = position;
      for (const std::string_view key : keys) last_writes_->of_key[key] = position;
    });
  }
  const auto is_written_later = [this](std::string_view key) {
    return last_writes_->of_key[key] > done_;
  };
  return last_writes_->of_any_key > done_ ||
         std::ranges::any_of(keys_named_by(command, arguments), is_written_later);
}

void TransactionGuard::on_refusal(const command::Command& command, Arguments arguments) {
  if (state_ != State::running || !is_essential(command, arguments)) return;
  const bool has_committed = start_ && !parts_.exec.undo().is_active();
  const bool can_abort = done_ <= guarded_ && !memory_.must_finish && !has_committed &&
                         !QUORIS_PLANTED("server: a MULTI without memory keeps its first writes");
  state_ = can_abort ? State::aborted : State::refusing_writes;
}

bool TransactionGuard::admit(const command::Command& command, resp::ReplyWriter& reply) {
  if (state_ == State::aborted) return false;
  if (!is_data_write(command)) return true;
  reply.error(kNoMemoryForCommand);
  CommandReporter& reporter = parts_.exec.dispatcher().reporter();
  reporter.report_rejected(command.index);
  reporter.report_error(reply.last_error_code());
  return false;
}

bool TransactionGuard::finish() {
  memory_.must_finish = false;
  memory_.promised_batch = 0;
  const std::string_view timeout = start_ ? memory_.script_timeout : std::string_view();
  if (start_) {
    if (state_ == State::aborted) parts_.exec.undo().roll_back(*start_);
    end_undo();
  }
  if (state_ != State::aborted) [[likely]]
    return true;
  parts_.caller.db = first_db_;
  if (ByteChain& out = parts_.reply.out(); out.size() > reply_start_) {
    const ChainCap cap(out, reply_start_);  // so that the dropped replies are not copied
    static_cast<void>(out.take_behind(reply_start_));
  }
  parts_.reply.error(timeout.empty()
                         ? exec_memory_error()
                         : std::string(command::errors::kExecAbortedBecause).append(timeout));
  return false;
}

}  // namespace quoris::server
