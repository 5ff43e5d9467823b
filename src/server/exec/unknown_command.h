// Redis's errors for a request whose command or subcommand does not exist.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace quoris::server {

[[nodiscard]] std::string unknown_command_error(std::span<const std::string_view> arguments);

// REQUIRES: at least two arguments.
[[nodiscard]] std::string unknown_subcommand_error(std::span<const std::string_view> arguments);

}  // namespace quoris::server
