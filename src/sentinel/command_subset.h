// CommandSubset: a command table with some of another table's commands, for COMMAND's replies.
#pragma once

#include <array>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "command/table.h"

namespace quoris::server {

class CommandSubset {
 public:
  struct Row {
    std::string_view name;  // "client" or "client|id"; the other table may lack a subcommand
    int arity = 0;
  };

  CommandSubset(const command::CommandTable& all, std::span<const Row> rows)
      : table_(std::array{collect(all, rows)}) {}

  [[nodiscard]] const command::CommandTable& table() const { return table_; }

 private:
  std::span<const command::CommandSpec> collect(const command::CommandTable& all,
                                                std::span<const Row> rows);

  std::vector<std::string> names_;
  std::map<std::string, std::vector<command::CommandSpec>> specs_;  // by container; "" if none
  command::CommandTable table_;
};

}  // namespace quoris::server
