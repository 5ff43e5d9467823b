// TermPattern: tests terms against a prefix, a suffix, an infix, a wildcard or a fuzzy word.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "search/work.h"

namespace quoris::search::matching {

enum class PatternKind : uint8_t { prefix, suffix, infix, wildcard, fuzzy };

struct PatternShape {
  PatternKind kind = PatternKind::prefix;
  uint8_t edits = 0;  // a fuzzy word's Levenshtein distance, in code points
};

class TermPattern {
 public:
  struct Verdict {
    bool matches = false;
    // If it is not 0, no term matches that shares so many first bytes with this one.
    size_t dead_prefix = 0;
    bool is_too_costly = false;
  };

  // In a wildcard, `*` is any text, `?` is one code point, and a backslash escapes.
  // The caller keeps the text alive.
  TermPattern(PatternShape shape, std::string_view text);

  // All matching terms begin with it.
  [[nodiscard]] std::string_view prefix() const;

  [[nodiscard]] Verdict test(std::string_view term, Work& work);

 private:
  [[nodiscard]] Verdict test_wildcard(std::string_view term, Work& work) const;
  [[nodiscard]] Verdict test_fuzzy(std::string_view term, Work& work);

  PatternShape shape_;
  std::string_view text_;
  std::vector<uint32_t> letters_;  // of a fuzzy word
  std::vector<uint32_t> row_;      // the distances of its prefixes
};

}  // namespace quoris::search::matching
