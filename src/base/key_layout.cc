#include "base/key_layout.h"

#include <algorithm>

#include "base/text.h"

namespace quoris {

namespace {

constexpr std::string_view kAllKeysRule = "*";

Error bad_group_rule(std::string_view rule, std::string_view why) {
  return {Errc::invalid_argument,
          "the rule " + quote_for_display(rule.substr(0, KeyLayout::kPrefixBytesMax)) + " " +
              std::string(why)};
}

// Returns the length of the beginning of `key` that matches, or npos.
// REQUIRES: each `*` has another character behind it.
size_t matched_bytes(std::string_view pattern, std::string_view key) noexcept {
  size_t at = 0;
  for (size_t i = 0; i < pattern.size(); ++i, ++at) {
    if (pattern[i] == '*') at = key.find(pattern[++i], at);
    if (at >= key.size() || key[at] != pattern[i]) return std::string_view::npos;
  }
  return at;
}

}  // namespace

Result<KeyLayout> KeyLayout::parse(std::string_view text) {
  constexpr std::string_view kSpaces = " \t\r\n";
  KeyLayout layout;
  for (size_t at = text.find_first_not_of(kSpaces); at != std::string_view::npos;) {
    const size_t end = text.find_first_of(kSpaces, at);
    if (auto added = layout.add_rule(text.substr(at, end - at)); !added) return added.error();
    at = text.find_first_not_of(kSpaces, end);
  }
  return layout;
}

Status KeyLayout::add_rule(std::string_view rule) {
  if (has_groups() && prefixes_.back().pattern.empty())
    return bad_group_rule(rule, "never applies, because '*' comes before it");
  if (std::ranges::any_of(rule, [](uint8_t c) { return c < ' ' || c == 0x7F; }))
    return bad_group_rule(rule, "has a control character");
  if (rule.find_first_of("\"'\\") != std::string_view::npos)
    return bad_group_rule(rule, "has a quote or a backslash");
  const bool has_star = rule.find('*') != std::string_view::npos;
  if (has_star && rule.find(',') != std::string_view::npos)
    return bad_group_rule(rule, "has both ',' and '*': commas join only plain prefixes");
  if (rule != kAllKeysRule && (rule.ends_with('*') || rule.find("**") != std::string_view::npos))
    return bad_group_rule(rule, "needs the character at which '*' ends, as in user:*:");
  const std::string name(has_star && rule != kAllKeysRule ? "" : rule.substr(0, rule.find(',')));
  for (size_t at = 0; at <= rule.size();) {
    const std::string_view prefix = rule.substr(at, rule.find(',', at) - at);
    at += prefix.size() + 1;
    if (prefix.empty()) return bad_group_rule(rule, "has an empty prefix");
    if (prefix.size() > kPrefixBytesMax)
      return bad_group_rule(rule, "has a prefix of over " + counted(kPrefixBytesMax, "byte"));
    if (prefixes_.size() == kPrefixesMax) {
      return bad_group_rule(rule,
                            "exceeds the limit of " + std::to_string(kPrefixesMax) + " prefixes");
    }
    prefixes_.push_back({.pattern = std::string(rule == kAllKeysRule ? "" : prefix), .name = name});
  }
  text_.append(text_.empty() ? "" : " ").append(rule);
  if (text_.size() <= kTextBytesMax) return ok();
  return bad_group_rule(rule, "exceeds the limit of " + counted(kTextBytesMax, "byte") + " in all");
}

std::optional<std::string_view> KeyLayout::group_of(std::string_view key) const noexcept {
  if (key_slot::hash_tag(key).size() != key.size()) return std::nullopt;
  for (const Prefix& prefix : prefixes_) {
    const size_t bytes = matched_bytes(prefix.pattern, key);
    if (bytes == std::string_view::npos) continue;
    return prefix.name.empty() ? key.substr(0, bytes) : std::string_view(prefix.name);
  }
  return std::nullopt;
}

std::string_view KeyLayout::tag_of(std::string_view key) const noexcept {
  const std::optional<std::string_view> group = group_of(key);
  if (!group) return key_slot::hash_tag(key);
  return *group == kAllKeysRule ? std::string_view() : *group;
}

Slot KeyLayout::grouped_slot_of(std::string_view key) const noexcept {
  return static_cast<Slot>(key_slot::crc16(tag_of(key)) % key_slot::kSlots);
}

}  // namespace quoris
