// Tells whether a blocking pop in a bundle will find an element, before the bundle runs.
//
// The client's node asks its own replica, and the primary decides. docs/internals/requests.md,
// "Bundles".
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "base/ids.h"
#include "command/table.h"

namespace quoris::server {

class Storage;
class Waiting;

struct BundledCommand {
  const command::Command* command = nullptr;
  uint64_t key_hash = 0;  // of its first key
  size_t words = 0;
};

struct BundledPop {
  std::span<const BundledCommand> commands;  // the bundle up to the pop, which is the last
  DbIndex keyspace{0};
  std::string_view key;  // its first key
  uint64_t spare = 0;    // the elements that it must leave for other clients
};

// Returns false if the pop's first key may be empty by then.
[[nodiscard]] bool will_find_element(Storage& storage, const Waiting& waiting,
                                     const BundledPop& pop);

}  // namespace quoris::server
