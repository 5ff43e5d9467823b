// A regular expression as a nondeterministic automaton over code points (Thompson's construction).
//
// The syntax is that of Rust's regex crate, which RedisJSON uses, without the flag R and most
// binary Unicode properties. RE2's \Q...\E, octal escapes and literal brackets are accepted too.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "types/json/limits.h"
#include "types/json/path/character_set.h"

namespace quoris::types::json {

enum class RegexAnchor : uint8_t {
  text_start,
  text_end,
  line_start,
  line_end,
  word_boundary,
  no_word_boundary,
  word_start,
  word_end,
};

struct RegexInstruction {
  enum class Type : uint8_t {
    character,  // consumes a character of the set with the index `operand`
    anchor,
    jump,  // by `operand` instructions
    fork,  // both jumps and goes on
  };

  Type type = Type::character;
  RegexAnchor anchor = RegexAnchor::text_start;
  bool is_unicode = true;  // of an anchor: characters beyond ASCII can be part of a word
  int32_t operand = 0;
};

// It starts at the first instruction, and has matched when it has passed the last.
struct RegexProgram {
  std::vector<RegexInstruction> code = {};
  std::vector<CharacterSet> sets = {};
};

// Returns nothing if the pattern is malformed, or exceeds a limit or the budget.
[[nodiscard]] std::optional<RegexProgram> compile_regex(std::string_view pattern, Budget& budget);

}  // namespace quoris::types::json
