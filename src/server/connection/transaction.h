// Transaction: the commands that wait for EXEC.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "command/table.h"
#include "resp/reply_writer.h"
#include "server/connection/watched_keys.h"
#include "store/version.h"

namespace quoris::server {

// A command that waits, with memory of its own.
struct QueuedCommand {
  QueuedCommand() = default;
  QueuedCommand(const command::Command& queued, std::span<const std::string_view> arguments);

  const command::Command* command = nullptr;
  std::string bytes;  // all arguments, one behind the other
  std::vector<uint32_t> lengths;

  // Appends views of the arguments to `out`.
  void arguments(std::vector<std::string_view>& out) const;

  [[nodiscard]] size_t memory() const {
    return sizeof(QueuedCommand) + bytes.capacity() + lengths.capacity() * sizeof(uint32_t);
  }
};

struct Transaction {
  static constexpr size_t kUsualArguments = 8;

  bool open = true;           // between MULTI and EXEC; not while EXEC runs it
  bool broken = false;        // a command could not be queued: EXEC answers EXECABORT
  bool outdated = false;      // a watched key had changed at MULTI: EXEC will run nothing
  bool lacks_memory = false;  // it is broken, because its queue was dropped
  bool owes_error = false;    // its queue was shed, which the next queued command is told
  size_t bytes = 0;           // memory of the queue, for INFO and CLIENT LIST
  uint32_t flags_of_all = 0;  // union of the queued commands' flags
  std::vector<QueuedCommand> queue;
  // At the primary of a cluster, where the queue has no SELECT: the keyspace of each command.
  std::vector<DbIndex> keyspaces = {};
  // From add_borrowed(): the arguments of all commands, and how many each command has.
  std::vector<std::string_view> borrowed = {};
  std::vector<size_t> borrowed_counts = {};
  size_t borrowed_bytes = 0;  // of the request in which they lie

  // Frees the queue, and breaks the transaction.
  void drop_for_memory();

  // `flags`: the command's, as Scripts::flags_of() has them.
  void add(const command::Command& command, std::span<const std::string_view> arguments,
           uint32_t flags);
  // Like add(), but copies no bytes. REQUIRES: they outlive this object; add() is not used.
  void add_borrowed(const command::Command& command, std::span<const std::string_view> arguments,
                    uint32_t flags);

  // Calls `run` with each command and its arguments, in their order.
  template <class Run>
  void for_each(const Run& run) const {
    std::span<const std::string_view> rest = borrowed;
    for (size_t i = 0; i < borrowed_counts.size(); ++i) {
      run(*queue[i].command, rest.first(borrowed_counts[i]));
      rest = rest.subspan(borrowed_counts[i]);
    }
    if (!borrowed.empty()) return;
    std::vector<std::string_view> arguments;
    arguments.reserve(kUsualArguments);
    for (const QueuedCommand& queued : queue) {
      arguments.clear();
      queued.arguments(arguments);
      run(*queued.command, std::span<const std::string_view>(arguments));
    }
  }
};

}  // namespace quoris::server
