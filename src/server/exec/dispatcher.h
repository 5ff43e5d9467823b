// Dispatcher: runs a request: finds its row, passes the gates in Redis's order, executes or
// queues it, and keeps the figures.
//
// Executed in batches: plan() looks the commands up and prefetches their keys, execute() runs
// them in order. A transaction's commands run through the same call().
// Source: the order of checks is redis-server 7.0.15's.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "command/data_context.h"
#include "command/table.h"
#include "server/connection/session.h"
#include "server/exec/command_reporter.h"
#include "server/exec/command_router.h"
#include "server/exec/planned_key.h"

namespace quoris::server {

class Connections;
struct DiskDemand;
class Exec;
class Runtime;
class Storage;

// A command about to run, looked up and prefetched. The arguments lie in the session's reader.
struct Planned {
  Session* session = nullptr;
  std::span<const std::string_view> arguments = {};
  const command::Command* command = nullptr;  // null: unknown; resolved to the subcommand
  PlannedKey key = {};
  // It came inside another command: limits of rates have counted both as one request.
  bool is_counted = false;
  bool is_metered = true;  // false: it is known to be too small for RequestMemory
};

// A command that waited and is run again.
struct Rerun {
  const command::Command& command;
  std::span<const std::string_view> arguments;  // as the handler is to see them
  std::span<const std::string_view> sent;       // as the client sent them
  uint64_t spent_ns = 0;                        // before it waited
};

class Dispatcher {
 public:
  Dispatcher(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec)
      : runtime_(runtime), storage_(storage), connections_(connections), exec_(exec) {}

  // Called before a batch runs. A command's time begins where the last one's ended: one look at the
  // clock for each.
  void begin_batch() {
    has_only_read_ = false;
    read_clock();
  }

  // Starts the next command's time now, after work that belongs to no command. Returns the time.
  uint64_t read_clock();

  // When the last command had ended, or the batch began.
  [[nodiscard]] uint64_t clock_ns() const { return clock_ns_; }

  [[nodiscard]] CommandReporter& reporter() { return reporter_; }

  // Looks up, resolves subcommands, hashes and prefetches.
  void plan(Planned& planned);

  // Runs one request of a client: gates, MULTI queue, call. Returns false if the command must
  // wait (CLIENT PAUSE, a read barrier): it was not touched and comes again.
  [[nodiscard]] bool execute(const Planned& planned);

  // As execute(), while a script holds the loop: all but a few commands are refused. REQUIRES: a
  // batch of the outbox is open.
  void execute_while_busy(const Planned& planned);

  // Runs a planned request that came inside another command (CONSISTENCY ALL SET k v): its own
  // gates but for CLIENT PAUSE and MULTI, which the outer command has passed.
  // REQUIRES: a batch of the outbox is open.
  void execute_within(const Planned& planned, resp::ReplyWriter& reply);

  // Runs a command on data for a caller whose own gates it has passed elsewhere: the gates of the
  // data, then the command with all that belongs to one of a session. The reply may leave when the
  // log has acknowledged caller.take_awaited(). A command that would wait (BLPOP) answers as if its
  // time were up. CLIENT PAUSE is not asked: it holds back only what this node's own clients send.
  // REQUIRES: begin_batch() came before the first of several; no command runs; the arity fits.
  void run_for(Caller& caller, const command::Command& command,
               std::span<const std::string_view> arguments, resp::ReplyWriter& reply,
               PlannedKey key = {});

  // Like run_for(), for a read on a stable replica. It evicts nothing, because that would be a
  // change that no quorum has yet.
  void read_for(Caller& caller, const command::Command& command,
                std::span<const std::string_view> arguments, resp::ReplyWriter& reply,
                PlannedKey key);

  // As run_for(), for EXEC: the queue runs if no key of `watched` has changed.
  void run_for(Caller& caller, const Transaction& transaction, const WatchedKeys& watched,
               resp::ReplyWriter& reply, std::vector<size_t>* ends = nullptr);

  // Before the command that runs, memory was above its limit and nothing could be evicted.
  [[nodiscard]] bool is_out_of_memory() const { return is_out_of_memory_; }

  // True if run_for() has run a command in this batch, and the last one called no write command.
  [[nodiscard]] bool has_only_read() const { return has_only_read_; }

  // Runs a command that has passed the gates, with its figures, slow log and monitors. One that is
  // not on data needs a caller with a session. REQUIRES: a batch of the outbox is open.
  void call(Caller& caller, const command::Command& command,
            std::span<const std::string_view> arguments, PlannedKey key, resp::ReplyWriter& reply);

  // call() for a command of a transaction that runs. Its right may have gone since it was queued.
  void call_queued(Caller& caller, const command::Command& command,
                   std::span<const std::string_view> arguments, resp::ReplyWriter& reply);

  // Runs a command of a blocked session again, as a batch of its own. False: it waits on, and
  // nothing was replied. REQUIRES: no command runs.
  [[nodiscard]] bool run_again(Session& session, const Rerun& rerun);

  // The figures of a command whose wait ended without what it waited for.
  void note_wait_ended(Session& session, const QueuedCommand& request, uint64_t spent_ns,
                       size_t reply_bytes);

  // Answers with an error instead of running the command.
  void refuse(const command::Command* command, resp::ReplyWriter& reply, std::string_view error);
  // The same for a forwarded command. The refusal of a part is counted on the client's node.
  void refuse_for(const Caller& caller, const command::Command& command, resp::ReplyWriter& reply,
                  std::string_view error);

 private:
  // execute(), without what follows the reply.
  [[nodiscard]] bool run(const Planned& planned);
  // run_again(), the same way.
  [[nodiscard]] bool run_waiting(Session& session, const Rerun& rerun);
  // Sends a command to the node that has its keys, where the cluster shares data.
  [[nodiscard]] Routed route(Session& session, const command::Command& command,
                             std::span<const std::string_view> arguments, PlannedKey key,
                             resp::ReplyWriter& reply);
  // Runs the handler of a data command. `blocker` may be null.
  void run_data(Caller& caller, const command::Command& command,
                std::span<const std::string_view> arguments, PlannedKey key,
                resp::ReplyWriter& reply, command::Blocker* blocker);
  // The gates: true if the command was answered with an error.
  [[nodiscard]] bool refused(const Planned& planned, resp::ReplyWriter& reply);
  // Of a session that is limited: it has to log in, or its user may not do this. `other`: what else
  // is against it, which is said before the last of these.
  [[nodiscard]] std::string right_error(Session& session, const command::Command& command,
                                        std::span<const std::string_view> arguments,
                                        std::string other);
  // The first error of the gates below, or nothing.
  [[nodiscard]] std::string error_of(Session& session, const command::Command& command,
                                     std::span<const std::string_view> arguments);
  // The gates of a session that depend on its state come in two parts: as in Redis, those of the
  // data stand between them. Each returns an error, or nothing.
  [[nodiscard]] std::string permission_error(Session& session, const command::Command& command);
  [[nodiscard]] std::string mode_error(Session& session, const command::Command& command);
  // The gates of the data: loading, memory, disk. `flags`: of all that is to run.
  [[nodiscard]] std::string data_error(const command::CommandSpec& spec, uint32_t flags);
  // The same for a partition, which has copies on other nodes too.
  [[nodiscard]] std::string data_error(const DiskDemand& demand, DbIndex db);
  // The arguments as another node takes them: with the command's own name, whatever it is called
  // here. The views last until the next call.
  [[nodiscard]] std::span<const std::string_view> in_own_name(
      const command::Command& command, std::span<const std::string_view> arguments);
  // Refuses the command, and ends or breaks the session's transaction.
  void reject(Session& session, const command::Command* command, resp::ReplyWriter& reply,
              std::string_view error);
  void queue(Session& session, const command::Command& command,
             std::span<const std::string_view> arguments, resp::ReplyWriter& reply);
  // The flags that CLIENT PAUSE and the gates of the data look at: those of all that is to run.
  [[nodiscard]] uint32_t flags_to_run(Session& session, const command::Command& command,
                                      std::span<const std::string_view> arguments);
  // The arguments as slow log and monitors may see them: passwords are hidden.
  [[nodiscard]] std::span<const std::string_view> redacted(
      std::span<const std::string_view> arguments);
  void note_duration(const Caller& caller, const command::Command& command,
                     std::span<const std::string_view> arguments, uint64_t nanoseconds,
                     size_t reply_bytes);
  // A latency spike, if it is one.
  void note_latency(const command::CommandSpec& spec, std::string_view event, uint64_t nanoseconds);

  // Runs `work` as one batch of effects, for which the caller's reply waits.
  template <class Work>
  void run_batch(Caller& caller, const Work& work);
  // Like run_batch(), but undoes the work if one of its scripts is redirected to the sequencer.
  template <class Work>
  void run_at_primary(Caller& caller, const Work& work);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  CommandReporter reporter_{runtime_, connections_};
  HeldStats redirectable_{runtime_};  // of the request that run_at_primary() may undo
  uint64_t clock_ns_ = 0;             // as last read
  bool is_out_of_memory_ = false;
  bool has_only_read_ = false;
  ByteChain discarded_;           // replies that CLIENT REPLY OFF or SKIP swallows
  std::vector<size_t> redacted_;  // of the command that runs: arguments to hide
  std::vector<std::string_view> shown_;
  std::vector<std::string_view> renamed_;  // of in_own_name()
};

}  // namespace quoris::server
