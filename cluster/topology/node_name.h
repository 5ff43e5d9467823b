// The name of a node that was started without --node-id, alone or in a cluster.
#pragma once

#include <string>
#include <string_view>

namespace quoris::topology {

// "node-3fa91c07": short enough to read, and stable for as long as the data directory's identity.
[[nodiscard]] inline std::string default_node_name(std::string_view identity) {
  constexpr size_t kDigits = 8;
  return "node-" + std::string(identity.substr(0, kDigits));
}

}  // namespace quoris::topology
