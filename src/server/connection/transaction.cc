#include "server/connection/transaction.h"

#include <algorithm>

#include "base/large_bytes.h"
#include "base/text.h"

namespace quoris::server {

QueuedCommand::QueuedCommand(const command::Command& queued,
                             std::span<const std::string_view> arguments)
    : command(&queued) {
  const size_t size = total_length(arguments);
  bytes.reserve(size);
  lengths.reserve(arguments.size());
  for (const std::string_view argument : arguments) {
    append_bytes(bytes, argument);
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

void Transaction::drop_for_memory() {
  std::vector<QueuedCommand>().swap(queue);
  bytes = 0;
  flags_of_all = 0;
  broken = lacks_memory = true;
}

void Transaction::add(const command::Command& command, std::span<const std::string_view> arguments,
                      uint32_t flags) {
  const QueuedCommand& queued = queue.emplace_back(command, arguments);
  bytes += sizeof(QueuedCommand) + queued.bytes.size() + arguments.size() * sizeof(uint32_t);
  flags_of_all |= flags;
}

void Transaction::add_borrowed(const command::Command& command,
                               std::span<const std::string_view> arguments, uint32_t flags) {
  queue.emplace_back().command = &command;
  borrowed.insert(borrowed.end(), arguments.begin(), arguments.end());
  borrowed_counts.push_back(arguments.size());
  flags_of_all |= flags;
}

}  // namespace quoris::server
