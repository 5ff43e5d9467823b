// ScriptRun: one run of a script: its commands pass the gates that Redis has for them, and run
// through the dispatcher.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cluster/member/contract/busy.h"
#include "command/table.h"
#include "script/host.h"
#include "server/exec/undo_scope.h"

namespace quoris::server {

class Caller;
class Exec;
class Runtime;
class ScriptMemory;
class Session;
class Storage;
struct KeySearch;

class ScriptRun final : public script::Host {
 public:
  struct Rules {
    bool is_readonly = false;
    bool may_pass_memory_limit = false;
    bool is_read_only_replica = false;  // so is the node for the caller
    bool is_debugged = false;
    bool is_alone = false;  // in a copy of the process, where nobody else is served
  };

  // `session`: for whom its commands run. `caller`: who runs the script, and whose rights hold.
  // Begins `undo` if the script may write, unless it is active. The caller commits it afterwards.
  ScriptRun(Runtime& runtime, Storage& storage, Exec& exec, UndoScope& undo, Session& session,
            Caller& caller, ScriptMemory& memory, std::string_view name, Rules rules);
  ~ScriptRun() override;
  ScriptRun(const ScriptRun&) = delete;
  ScriptRun& operator=(const ScriptRun&) = delete;

  // Ends the script and undoes its writes.
  void kill(std::string_view error = script::kKilledError);

  [[nodiscard]] member::LongScript status() const;

  // Returns true once the script has run for so long that the node is not ready.
  [[nodiscard]] bool is_long() const { return is_long_; }

  // Returns true once other clients get -BUSY.
  [[nodiscard]] bool is_blocking() const { return is_blocking_; }

  // Names the script and its caller, for operators.
  [[nodiscard]] std::string describe() const;

  // Called every so often while the script stands still under a debugger. False: it is to end.
  [[nodiscard]] bool pause();

  [[nodiscard]] std::string call(Arguments arguments, resp::ReplyWriter& reply) override;
  [[nodiscard]] std::optional<bool> may_call(Arguments arguments) override;
  void log(LogLevel level, std::string_view text) override;
  [[nodiscard]] double cpu_seconds() override;
  [[nodiscard]] int interrupt() override;

  [[nodiscard]] std::string_view kill_error() const override { return kill_error_; }

  [[nodiscard]] std::string_view on_failure(bool is_out_of_memory) override;

 private:
  // Lets other nodes run, and other clients once the script counts as busy.
  void look_around(uint64_t now_ns);
  // Tells the other nodes about the script, and takes their SCRIPT KILL.
  void tell_cluster(bool is_past_delay);
  // Ends the script if that is due. docs/internals/load.md, "Busy nodes".
  void enforce_time_limits(bool is_past_delay, bool is_past_limit);
  [[nodiscard]] bool is_abandoned();
  // Aborts the transaction that the script is a part of, if there is one.
  void abort_transaction(std::string_view error);
  // Runs a command that has passed the gates. Returns false if it was refused memory.
  [[nodiscard]] bool execute(const command::Command& command, Arguments arguments,
                             resp::ReplyWriter& reply);
  // Why the command may not run as the node is; empty: it may.
  [[nodiscard]] std::string state_against(const command::Command& command,
                                          Arguments arguments) const;
  [[nodiscard]] bool has_keys_elsewhere(const command::Command& command, Arguments arguments) const;
  // Returns true if the command needs the sequencer, which includes commands on all keys.
  [[nodiscard]] bool spans_partitions(const command::Command& command, Arguments arguments) const;
  // Adds the keys of a read to Caller::script_reads.
  void report_read(const command::Command& command, Arguments arguments);
  // Passes a finished call to the KeySearch, which may replace the reply.
  void search_keys(Arguments arguments, resp::ReplyWriter& reply);
  // Returns true if the script is speculative, and has had its time to find keys.
  [[nodiscard]] bool has_speculated_enough(uint64_t now_ns);
  [[nodiscard]] std::string refuse(const command::Command* command, std::string error);

  Runtime& runtime_;
  Storage& storage_;
  Exec& exec_;
  UndoScope& undo_;
  UndoScope::Savepoint start_;
  Session& session_;
  Caller& caller_;
  ScriptMemory& memory_;
  std::string_view name_;  // the SHA-1, or the function's name
  std::string_view kill_error_ = script::kKilledError;
  Rules rules_;
  std::unique_ptr<KeySearch> search_;  // null unless the script keeps meeting unknown keys
  uint64_t refusals_;                  // of memory, before the script
  uint64_t began_ns_;
  uint64_t breathed_ns_;
  int steps_ = kStepsFirst;    // until the next interrupt()
  uint64_t next_look_ns_ = 0;  // at clients
  uint64_t speculates_until_ns_ = 0;
  bool is_killed_ = false;
  bool is_long_ = false;
  bool is_blocking_ = false;
  bool has_guard_ = false;  // of the undo log
  bool has_told_cluster_ = false;
  bool has_reported_read_ = false;
  bool has_written_ = false;  // what was begun is not stopped by memory or disk
};

}  // namespace quoris::server
