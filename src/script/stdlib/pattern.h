// PatternMatcher: Lua 5.1's string patterns, as an interruptible backtracking search.
//
// Lua's own matcher recurses without a limit and cannot be interrupted. This one keeps its choice
// points in a bounded stack. As in Lua, a malformed item is an error only if the search reaches it.
// Source: Lua 5.1 Reference Manual, 5.4.1; results and error texts as in redis-server 7.0.15.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "script/budget.h"

namespace quoris::script {

class PatternMatcher {
 public:
  // The pattern ends at its first zero byte. Both strings must outlive the matcher.
  PatternMatcher(lua_State* lua, std::string_view subject, const char* pattern)
      : lua_(lua), meter_(lua), subject_(subject), pattern_(pattern) {}

  // Finds the first match that begins at an offset from `first` to `last`.
  // REQUIRES: last <= the subject's size.
  [[nodiscard]] bool find(size_t first, size_t last);

  // The remaining functions describe the last match.
  [[nodiscard]] size_t begin() const { return begin_; }

  [[nodiscard]] size_t end() const { return state_.offset; }

  [[nodiscard]] std::string_view matched() const { return subject_.substr(begin_, end() - begin_); }

  [[nodiscard]] bool has_captures() const { return state_.captures > 0; }

  // Pushes one capture, counted from 0. A pattern without captures has the whole match as its only.
  void push_capture(size_t index);

  // Pushes all captures and returns their number.
  int push_captures();

 private:
  static constexpr size_t kCapturesMax = 32;
  static constexpr size_t kChoicesMax = 20'000;
  static constexpr size_t kPositionCapture = SIZE_MAX;  // as the size of "()"

  struct Capture {
    size_t begin = 0;
    size_t size = 0;
  };

  struct State {
    const char* item = nullptr;  // the rest of the pattern
    size_t offset = 0;           // in the subject
    uint32_t captures = 0;       // how many were opened
    uint32_t unclosed = 0;       // one bit for each
  };

  // A repetition that could also have matched another number of characters.
  struct Choice {
    State after;                // the state behind the repetition, as last tried
    size_t offset_min = 0;      // a greedy repetition gives characters back down to here
    std::string_view lazy_set;  // a lazy repetition takes more of these; empty: greedy
  };

  [[nodiscard]] bool match_at(size_t begin);
  // Returns the set that the first byte of every match is in, or an empty view if it is unknown.
  // REQUIRES: a match was tried, which would have reported a malformed first item.
  [[nodiscard]] std::string_view leading_set();

  // Each consumes one pattern item, and returns false if the item does not match.
  [[nodiscard]] bool match_item();
  [[nodiscard]] bool match_repetition();
  [[nodiscard]] bool match_balanced();
  [[nodiscard]] bool match_frontier();
  [[nodiscard]] bool match_back_reference();
  void open_capture();
  void close_capture();

  // Consumes a single-character item: a literal, '.', a class or a bracketed set.
  [[nodiscard]] std::string_view take_set();
  [[nodiscard]] bool accepts(std::string_view set, size_t offset);

  [[nodiscard]] bool is_unclosed(size_t index) const { return (state_.unclosed >> index & 1) != 0; }

  void add_choice(size_t offset_min, std::string_view lazy_set);
  // Resumes at the latest choice that has an alternative left.
  [[nodiscard]] bool backtrack();

  lua_State* lua_;
  WorkMeter meter_;
  std::string_view subject_;
  const char* pattern_;
  size_t begin_ = 0;
  State state_;
  std::array<Capture, kCapturesMax> captures_ = {};
  std::vector<Choice> choices_;
};

}  // namespace quoris::script
