// Which keys a command uses without reading their values. A transaction across partitions needs
// only the type, version and expiry of such a key.
#pragma once

#include "command/data_context.h"
#include "command/table.h"

namespace quoris::server {

// Returns true if the command needs no value, as DEL and TTL don't, or only whole strings. Others,
// such as HGET and APPEND, use a small part of a value that may be large.
[[nodiscard]] bool fetches_little(const command::Command& command);

// Returns false if the command only replaces or deletes the key, or asks for its metadata.
[[nodiscard]] bool reads_value(const command::Command& command, const command::FoundKey& key);

// Runs a data command, and tells the store's KeyObserver which values it needs.
void run_observed(const command::Command& command, command::DataContext& context);

inline void run_handler(const command::Command& command, command::DataContext& context) {
  if (context.store().observer() != nullptr) [[unlikely]]
    return run_observed(command, context);
  command.spec->handler(context);
}

}  // namespace quoris::server
