// Parcel: commands that go to the node together, and are sent again together if they have to.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "server/exec/link_protocol.h"

namespace quoris::resp {
class RequestReader;
}

namespace quoris::server {

struct Parcel {
  DbIndex db{0};
  std::string bytes{};      // as a client sends them
  uint32_t commands = 0;    // in `bytes`: each gets a reply
  uint64_t end_offset = 0;  // behind them in the source's stream; 0: they are of the snapshot
  LinkMarker marker{};      // in a cluster: where a partition is after the last command
  uint32_t awaited = 0;     // replies that are still to come
  std::string error{};      // the first one

  void add(std::span<const std::string_view> words);

  // Gives `reader` its commands.
  void parse(resp::RequestReader& reader) const;

  // What it begins with: "SET key".
  [[nodiscard]] std::string first_words() const;
};

}  // namespace quoris::server
