// CharacterSet: the code points that one position of a regular expression accepts.
//
// RE2 supplies the Unicode tables. It only ever compiles one class, and tests one character.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "types/json/limits.h"

namespace re2 {
class RE2;
}

namespace quoris::types::json {

inline constexpr char32_t kCodePointMax = 0x10FFFF;

struct Character {
  char32_t code = 0;
  std::string_view bytes = {};

  // Takes the first character. Malformed UTF-8 gives some character. REQUIRES: !text.empty().
  [[nodiscard]] static Character take_from(std::string_view& text);
};

struct CharacterSet {
  enum class Type : uint8_t { range, table, any_of, all_of, odd_of };

  Type type = Type::any_of;
  bool is_negated = false;
  bool folds_ascii = false;  // of a range: it ignores case
  char32_t first = 0;
  char32_t last = 0;
  std::shared_ptr<const re2::RE2> table = {};  // shared with a cache
  std::vector<CharacterSet> parts = {};

  [[nodiscard]] static CharacterSet range(char32_t from, char32_t to, bool ignores_case,
                                          Budget& budget);

  // The set of \d, \s or \w. REQUIRES: `letter` is one of those three.
  [[nodiscard]] static CharacterSet perl(char letter, bool is_unicode);

  // The sets of [:name:] and \p{name}. Both return nothing for an unknown name.
  [[nodiscard]] static std::optional<CharacterSet> posix(std::string_view name, bool ignores_case);
  [[nodiscard]] static std::optional<CharacterSet> property(std::string_view name,
                                                            bool ignores_case, Budget& budget);

  [[nodiscard]] bool contains(const Character& character, Budget& budget) const;
};

}  // namespace quoris::types::json
