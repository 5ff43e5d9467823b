// ClusterDatabases: the numbered databases that a node of a cluster offers at this moment. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "command/args.h"
#include "store/partition_layout.h"

namespace quoris::command {

struct ClusterDatabases {
  enum class Support : uint8_t {
    none,         // there is only database 0
    unconfirmed,  // this node has no cluster map yet
    available,
    in_use,  // a database other than 0 has been written to
  };

  Support support = Support::none;
  store::PartitionLayout layout{PartitionCapacity{0}};

  [[nodiscard]] uint16_t count() const { return support == Support::none ? 1 : layout.databases(); }

  [[nodiscard]] bool is_available() const { return support >= Support::available; }

  // Returns the error of a command that needs other databases, or "" if they are available.
  [[nodiscard]] std::string refusal(std::string_view command) const;

  // Parses the argument of SELECT. It succeeds while support is unconfirmed: a client that ignored
  // the error would go on in database 0. Its commands on data get the error instead.
  [[nodiscard]] Parsed<DbIndex> selected(std::string_view text) const;
};

}  // namespace quoris::command
