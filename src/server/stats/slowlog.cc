#include "server/stats/slowlog.h"

#include <fmt/format.h>

#include <algorithm>

namespace quoris::server {

std::string Slowlog::shortened(std::string_view argument) {
  constexpr size_t kShown = kArgumentBytesMax;
  if (argument.size() <= kShown) return std::string(argument);
  return fmt::format("{}... ({} more bytes)", argument.substr(0, kShown), argument.size() - kShown);
}

std::vector<std::string> Slowlog::shortened(std::span<const std::string_view> arguments) {
  std::vector<std::string> kept;
  // The last place goes to the remark where there are more.
  const bool fits = arguments.size() <= kArgumentsMax;
  const size_t shown = fits ? arguments.size() : kArgumentsMax - 1;
  kept.reserve(std::min(arguments.size(), kArgumentsMax));
  for (const std::string_view argument : arguments.first(shown)) {
    kept.push_back(shortened(argument));
  }
  if (!fits) {
    kept.push_back(fmt::format("... ({} more arguments)", arguments.size() - shown));
  }
  return kept;
}

void Slowlog::note(std::span<const std::string_view> arguments, uint64_t amount, int64_t time_us,
                   std::string client_address, std::string_view client_name, size_t entries_max,
                   bool is_shortened) {
  SlowlogEntry& entry = entries_.emplace_front();
  entry.id = next_id_++;
  entry.time_us = time_us;
  entry.amount = amount;
  entry.client_address = std::move(client_address);
  entry.client_name = shortened(client_name);
  entry.arguments = is_shortened ? std::vector<std::string>(arguments.begin(), arguments.end())
                                 : shortened(arguments);
  while (entries_.size() > entries_max) entries_.pop_back();
}

}  // namespace quoris::server
