// Custom settings of a cluster (special_settings.h): what the cluster map limits is checked by its
// rules, so that a start is refused here and not by a peer.
#include <fmt/format.h>

#include <optional>
#include <utility>

#include "base/host_port.h"
#include "base/join_strings.h"
#include "base/json_writer.h"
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

namespace {

// Returns the first character beyond ASCII that looks like a space or like nothing, or 0.
uint32_t first_invisible_character(std::string_view text) {
  constexpr std::pair<uint32_t, uint32_t> kRanges[] = {
      {0x80, 0xA0},     {0xAD, 0xAD},     {0x34F, 0x34F},   {0x61C, 0x61C},   {0x115F, 0x1160},
      {0x1680, 0x1680}, {0x180E, 0x180E}, {0x2000, 0x200F}, {0x2028, 0x202F}, {0x205F, 0x206F},
      {0x2800, 0x2800}, {0x3000, 0x3000}, {0x3164, 0x3164}, {0xFEFF, 0xFEFF}, {0xFFA0, 0xFFA0}};
  for (; !text.empty(); text.remove_prefix(1)) {
    const size_t length = utf8_length(text);
    if (length < 2) continue;
    uint32_t code = static_cast<uint8_t>(text.front()) & (0x7FU >> length);
    for (const char byte : text.substr(1, length - 1)) {
      code = code << 6 | (static_cast<uint8_t>(byte) & 0x3FU);
    }
    for (const auto& [first, last] : kRanges) {
      if (code >= first && code <= last) return code;
    }
  }
  return 0;
}

}  // namespace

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
  if (rules.find('`') != std::string::npos) return std::string("a rule has a backquote");
  if (const uint32_t code = first_invisible_character(rules); code != 0)
    return fmt::format("a rule has the invisible character U+{:04X}: retype the line", code);
  values.key_groups = layout->text();
  return Done{};
}

std::string format_key_groups(const SettingValues& values) { return values.key_groups; }

std::vector<std::string> key_groups_lines(const SettingValues& values) {
  return {quote_for_display(values.key_groups)};
}

}  // namespace quoris::server::special
