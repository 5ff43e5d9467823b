#include "routing/sort_patterns.h"

#include "command/option_words.h"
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
  if (!reads_unnamed_keys(command)) return true;
  command::OptionReader options(command::kSortSyntax, arguments);
  for (command::OptionWords option; options.next(option);) {
    const bool is_pattern = option.has_values_of("BY") || option.has_values_of("GET");
    if (is_pattern && !pattern_stays_in(slot, option.values[0])) return false;
  }
  return true;
}

}  // namespace quoris::server
