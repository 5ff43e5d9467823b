#include "routing/sort_patterns.h"

#include "command/args.h"
#include "server/exec/rights/rights.h"

namespace quoris::server {
namespace {

bool pattern_stays_in(Slot slot, std::string_view pattern) {
  const size_t star = pattern.find('*');
  if (star == std::string_view::npos) return true;  // a pattern without '*' reads no key
  const size_t open = pattern.find('{');
  if (open == std::string_view::npos) return false;
  const size_t close = pattern.find('}', open);
  // A hash tag wins over key groups.
  return close < star && close > open + 1 && key_slot::slot_of(pattern) == slot;
}

}  // namespace

bool patterns_stay_in(Slot slot, const command::Command& command,
                      std::span<const std::string_view> arguments) {
  using command::is;
  if (!reads_unnamed_keys(command)) return true;
  for (size_t i = 2; i + 1 < arguments.size(); ++i) {
    if (is(arguments[i], "LIMIT")) {
      i += 2;
    } else if (is(arguments[i], "STORE")) {
      ++i;
    } else if (is(arguments[i], "BY") || is(arguments[i], "GET")) {
      if (!pattern_stays_in(slot, arguments[++i])) return false;
    }
  }
  return true;
}

}  // namespace quoris::server
