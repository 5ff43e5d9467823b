// Delegated commands: pipelined commands that the sequencer orders and their own primaries run.
// docs/internals/transactions.md, "Delegated commands".
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "cluster/member/contract/transactions.h"

namespace quoris::member {

// What the server does for a primary that runs a batch's commands in its own keyspaces.
class DelegatedRunner {
 public:
  virtual ~DelegatedRunner() = default;

  // Between begin_run() and end_run(), the Executor runs commands that obey `refusals`, and whose
  // time is not before `earliest_ms`. REQUIRES: a batch of the outbox is open.
  virtual void begin_run(BatchId batch, int64_t earliest_ms, Refusals refusals) = 0;
  // Removes the journal's text and the keyspace events of the last command, and returns them for
  // TransactionRunner::adopt(). Returns "" if it has none.
  [[nodiscard]] virtual std::string take_effects() = 0;
  // Undoes the whole run.
  virtual void end_run() = 0;
  // Enters the commands that this node has run for the batch into the statistics. Those of a batch
  // that is aborted are dropped with the next run.
  virtual void count_commands(BatchId batch) = 0;

  // These enclose one command, also in a run of the sequencer. end_command() returns the memory of
  // its changes and of their undo. It returns SIZE_MAX if the command has lacked memory, and the
  // run must then end before that command.
  virtual void begin_command() = 0;
  [[nodiscard]] virtual size_t end_command() = 0;
};

}  // namespace quoris::member
