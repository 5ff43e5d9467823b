// Custom settings of a cluster (special_settings.h): what the cluster map limits is checked by its
// rules, so that a start is refused here and not by a peer.
#include <fmt/format.h>

#include <optional>

#include "base/host_port.h"
#include "base/join_strings.h"
#include "base/key_layout.h"
#include "base/text.h"
#include "cluster/topology/map_check.h"
#include "cluster/topology/slot.h"
#include "server/settings/special_settings.h"

namespace quoris::server::special {

bool is_every_interface(std::string_view address) {
  if (address.starts_with('-')) address.remove_prefix(1);
  return address == "*" || address == "::*" || address == "0.0.0.0" || address == "::";
}

// --- seed ----------------------------------------------------------------------------------------

Outcome parse_seeds(SettingValues& values, const Custom::Input& input) {
  std::vector<HostPort> seeds;
  if (input.add) seeds = values.seeds;
  for (const std::string& word : input.words) {
    const Result<HostPort> seed = parse_host_port(word);
    if (!seed || seed->port == 0 || !topology::is_host(seed->host)) {
      return std::string("argument must be host:port or [IPv6 address]:port");
    }
    if (seeds.size() == kSeedsMax) {
      return fmt::format("argument must be at most {} addresses", kSeedsMax);
    }
    seeds.push_back(*seed);
  }
  values.seeds = std::move(seeds);
  return Done{};
}

std::string format_seeds(const SettingValues& values) {
  std::string text;
  for (const HostPort& seed : values.seeds) {
    if (!text.empty()) text += ' ';
    text += format_host_port(seed);
  }
  return text;
}

std::vector<std::string> seed_lines(const SettingValues& values) {
  return quoted_if_empty(format_seeds(values));
}

// --- partitions ----------------------------------------------------------------------------------

Outcome parse_partitions(SettingValues& values, const Custom::Input& input) {
  const std::optional<int64_t> count = parse_int64(input.words[0]);
  const bool fits = count && *count >= 0 && *count <= int64_t{topology::kSlots};
  if (!fits || (*count != 0 && !topology::is_partition_count(static_cast<uint32_t>(*count)))) {
    return fmt::format("argument must be 0, or a power of two up to {}", topology::kSlots);
  }
  values.partitions = *count;
  return Done{};
}

std::string format_partitions(const SettingValues& values) {
  return fmt::format("{}", values.partitions);
}

// --- key-groups ----------------------------------------------------------------------------------

Outcome parse_key_groups(SettingValues& values, const Custom::Input& input) {
  const Result<KeyLayout> layout =
      KeyLayout::parse((input.add ? values.key_groups + ' ' : "") + join_strings(input.words, " "));
  if (!layout) return layout.error().message;
  // These would be valid rules, and a split would make the mistake permanent.
  const std::string rules = ' ' + layout->text() + ' ';
  if (rules.find(" #") != std::string::npos)
    return std::string("a rule can't begin with '#': put a comment on a line of its own");
  if (rules.find(" = ") != std::string::npos)
    return std::string("'=' is no rule: separate the setting's name and its rules with spaces");
  for (const char* const quote : {"\u2018", "\u2019", "\u201C", "\u201D"}) {
    if (rules.find(quote) != std::string::npos)
      return std::string("a rule has a curly quote: use straight quotes around the value");
  }
  values.key_groups = layout->text();
  return Done{};
}

std::string format_key_groups(const SettingValues& values) { return values.key_groups; }

std::vector<std::string> key_groups_lines(const SettingValues& values) {
  return {quote_for_display(values.key_groups)};
}

}  // namespace quoris::server::special
