// TransactionGuard: makes one EXEC take effect completely or not at all when memory runs out.
//
// All commands are admitted together beforehand, and what they have yet to allocate stays promised.
// The transaction aborts if a write, or the undo log, is refused more. It also aborts if a read is
// refused and a later write names the same key, so that `LRANGE; DEL` can't delete unread data.
//
// The commands up to the last one that can abort run in an UndoScope; most transactions need none.
// If one of them can't be undone, such as CONFIG SET, a dry run of the data commands decides first.
//
// Limit: a transaction can't abort after its dry run, which leaves out scripts. If a write is
// refused then, the later writes are refused too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_writer.h"
#include "server/connection/transaction.h"
#include "server/exec/transaction_memory.h"
#include "server/exec/undo_scope.h"
#include "server/storage/memory_budget.h"

namespace quoris::server {

class Caller;

// Returns the error of an EXEC that has lacked memory.
[[nodiscard]] std::string exec_memory_error();

class TransactionGuard {
 public:
  using Arguments = std::span<const std::string_view>;

  struct Parts {
    Runtime& runtime;
    Storage& storage;
    Exec& exec;
    Caller& caller;
    const Transaction& transaction;
    resp::ReplyWriter& reply;  // of EXEC
  };

  // REQUIRES: the caller is in EXEC, a batch of the outbox is open, and the reply has not begun.
  explicit TransactionGuard(const Parts& parts);

  // Call this for each queued command in order. `call` runs the command, and writes to `reply`.
  template <class Call>
  void run(const command::Command& command, Arguments arguments, resp::ReplyWriter& reply,
           const Call& call) {
    if (state_ != State::running && !admit(command, reply)) [[unlikely]]
      return;
    const uint64_t errors = reply.errors();
    const uint64_t refusals = memory_.refusals;
    if (promise_) promise_the_rest(command, arguments);
    call();
    ++done_;
    if (memory_.refusals != refusals && reply.errors() != errors) [[unlikely]]
      on_refusal(command, arguments);
    if (start_) after_undoable_command();
  }

  // Returns false if the transaction was aborted. Its reply is then replaced by -EXECABORT.
  [[nodiscard]] bool finish();

 private:
  enum class State : uint8_t { running, aborted, refusing_writes };
  enum class Method : uint8_t { none, undo, dry_run };

  // Positions in the queue, counted from 1.
  struct LastWrites {
    std::map<std::string_view, size_t> of_key;
    size_t of_any_key = 0;  // a write that names no key, such as FLUSHDB
  };

  struct DryRun {
    uint64_t peak = 0;                  // less what its commands have allocated again since
    uint64_t heap_before = 0;           // at the previous command, if that was one of them
    std::vector<size_t> refused_reads;  // their positions
  };

  [[nodiscard]] Method plan();
  void promise_the_rest(const command::Command& command, Arguments arguments);
  [[nodiscard]] uint64_t rest_of_dry_run(const command::Command& command);
  void begin_undo();
  void end_undo();
  void after_undoable_command();
  [[nodiscard]] bool passes_dry_run();
  [[nodiscard]] bool try_command(const command::Command& command, Arguments arguments,
                                 resp::ReplyWriter& reply);
  [[nodiscard]] bool admit(const command::Command& command, resp::ReplyWriter& reply);
  void on_refusal(const command::Command& command, Arguments arguments);
  [[nodiscard]] bool is_essential(const command::Command& command, Arguments arguments);

  Parts parts_;
  TransactionMemory& memory_;
  size_t reply_start_;
  DbIndex first_db_;
  State state_ = State::running;
  size_t guarded_ = 0;  // only so many commands from the start can abort the transaction
  size_t done_ = 0;
  std::optional<UndoScope::Savepoint> start_;  // set while changes can be undone
  std::optional<MemoryPromise> promise_;       // small transactions of plain writes need none
  uint64_t admitted_ = 0;                      // for the commands that have not begun
  std::unique_ptr<DryRun> dry_run_;
  bool owns_scope_ = false;
  std::unique_ptr<LastWrites> last_writes_;  // built when the first read is refused
};

}  // namespace quoris::server
