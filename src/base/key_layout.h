// KeyLayout: maps a key to its slot, given a cluster's key groups (the setting `key-groups`).
//
// The text is a list of rules, separated by spaces. The first rule that matches the beginning of a
// key names the key's group, and that name is hashed like a hash tag:
//
//   bull:*:      `*` extends to the next occurrence of the character behind it. The matched text is
//                the name, so bull:mail:7 is in the group "bull:mail:".
//   queue,retry  Plain prefixes that are joined by commas share the first one's name.
//   *            All remaining keys form the group "*". It has slot 0, like the sequencer.
//
// A real hash tag wins over all rules. Without rules, slots are those of base/key_slot.h.
// Pure. Placement is stored data: the meaning of a text must never change.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/key_slot.h"
#include "base/result.h"

namespace quoris {

class KeyLayout {
 public:
  // A key is compared with each prefix in turn, so these limit the cost per key.
  static constexpr size_t kPrefixesMax = 32;
  static constexpr size_t kPrefixBytesMax = 128;
  // The text shares one setting of the cluster map with a node's other declarations.
  static constexpr size_t kTextBytesMax = 1024;

  // Has no groups.
  KeyLayout() = default;

  // A text without rules is valid. An error's message names the offending rule.
  [[nodiscard]] static Result<KeyLayout> parse(std::string_view text);

  // The rules with single spaces between them. Empty without groups.
  [[nodiscard]] const std::string& text() const noexcept { return text_; }

  [[nodiscard]] bool has_groups() const noexcept { return !text_.empty(); }

  [[nodiscard]] Slot slot_of(std::string_view key) const noexcept {
    return has_groups() ? grouped_slot_of(key) : key_slot::slot_of(key);
  }

  // The name of the key's group, as a view into the key or this layout. Nothing if the key has a
  // hash tag or matches no rule.
  [[nodiscard]] std::optional<std::string_view> group_of(std::string_view key) const noexcept;

  // The text whose hash is the key's slot: its hash tag, its group's name, or else the whole key.
  // It is empty for the group "*".
  [[nodiscard]] std::string_view tag_of(std::string_view key) const noexcept;

  [[nodiscard]] bool operator==(const KeyLayout& other) const { return text_ == other.text_; }

 private:
  struct Prefix {
    std::string pattern;  // empty: the rule "*"
    std::string name;     // empty: the matched text
  };

  [[nodiscard]] Status add_rule(std::string_view rule);
  [[nodiscard]] Slot grouped_slot_of(std::string_view key) const noexcept;

  std::string text_;
  std::vector<Prefix> prefixes_;
};

}  // namespace quoris
