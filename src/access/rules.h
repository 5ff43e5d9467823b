// What rules of users are read against, and what may be wrong with one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "command/table.h"

namespace quoris::access {

struct RuleContext {
  const command::CommandTable& commands;  // outlives the users that are made with it
  // acl-pubsub-default: what a selector allows before a rule speaks of channels.
  bool opens_channels = false;
  // A command or category that this program doesn't know is passed over: another release has
  // written the rules, and what isn't there needs no right.
  bool skips_unknown = false;
};

enum class RuleProblem : uint8_t {
  syntax,
  unknown_command,
  keys_after_all,
  channels_after_all,
  no_such_password,
  not_a_hash,
  argument_of_subcommand,
  not_a_rate,
  not_a_level,
  not_an_order,
  limits_databases,
};

// In Redis's words, where Redis has such a rule.
[[nodiscard]] std::string_view to_string(RuleProblem problem);

// Nothing: the rule holds now. Else nothing has changed.
using RuleOutcome = std::optional<RuleProblem>;

// For names of users and for patterns: they stand in lines of files as they are.
[[nodiscard]] bool has_space_or_zero(std::string_view text);

}  // namespace quoris::access
