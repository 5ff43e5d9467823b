#include "access/rules.h"

namespace quoris::access {

std::string_view to_string(RuleProblem problem) {
  switch (problem) {
    case RuleProblem::syntax:
      break;
    case RuleProblem::unknown_command:
      return "Unknown command or category name in ACL";
    case RuleProblem::keys_after_all:
      return "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does "
             "not have any effect. Try 'resetkeys' to start with an empty list of patterns";
    case RuleProblem::channels_after_all:
      return "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and "
             "does not have any effect. Try 'resetchannels' to start with an empty list of "
             "channels";
    case RuleProblem::no_such_password:
      return "The password you are trying to remove from the user does not exist";
    case RuleProblem::not_a_hash:
      return "The password hash must be exactly 64 characters and contain only lowercase "
             "hexadecimal characters";
    case RuleProblem::argument_of_subcommand:
      return "Allowing first-arg of a subcommand is not supported";
    case RuleProblem::not_a_rate:
      return "The rate must be 0 (no limit) to 2147483647 requests per second";
    case RuleProblem::not_a_level:
      return "Use any, one, quorum, all or strong, read:LEVEL,write:LEVEL, or default to follow "
             "the setting 'consistency'";
    case RuleProblem::not_an_order:
      return "Use yes, no, or default to follow the setting 'strict-order'";
    case RuleProblem::limits_databases:
      return "Limiting a user to some databases is not supported. Remove the rule to allow all "
             "databases, or limit the user by key patterns";
  }
  return "Syntax error";
}

bool has_space_or_zero(std::string_view text) {
  constexpr std::string_view kNotInLines(" \t\n\v\f\r\0", 7);
  return text.find_first_of(kNotInLines) != std::string_view::npos;
}

}  // namespace quoris::access
