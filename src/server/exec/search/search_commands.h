// The kinds of search commands that routing tells apart. Pure.
#pragma once

#include "command/table.h"

namespace quoris::server {

// Returns true if the command reads or changes an index, which covers the keys of all partitions.
[[nodiscard]] inline bool uses_indexes(const command::Command& command) {
  return command.spec->group == command::CommandGroup::search &&
         command.spec->routing != command::Routing::node_local;
}

// Returns true if the command reads the documents of an index, and not just the catalog.
[[nodiscard]] inline bool is_index_query(const command::Command& command) {
  return uses_indexes(command) && !command.may_change_data() && command.spec->name != "FT._LIST";
}

[[nodiscard]] inline bool drops_index(const command::Command& command) {
  return command.spec->name.starts_with("FT.DROP") || command.spec->name.starts_with("FT._DROP");
}

}  // namespace quoris::server
