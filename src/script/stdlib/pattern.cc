#include "script/stdlib/pattern.h"

#include <bit>
#include <cctype>

namespace quoris::script {

namespace {

// Whether "%" followed by `name` accepts the byte.
bool class_accepts(unsigned char name, unsigned char byte) {
  const bool is_negated = name >= 'A' && name <= 'Z';
  switch (is_negated ? name - 'A' + 'a' : name) {
    case 'a':
      return (std::isalpha(byte) != 0) != is_negated;
    case 'c':
      return (std::iscntrl(byte) != 0) != is_negated;
    case 'd':
      return (std::isdigit(byte) != 0) != is_negated;
    case 'l':
      return (std::islower(byte) != 0) != is_negated;
    case 'p':
      return (std::ispunct(byte) != 0) != is_negated;
    case 's':
      return (std::isspace(byte) != 0) != is_negated;
    case 'u':
      return (std::isupper(byte) != 0) != is_negated;
    case 'w':
      return (std::isalnum(byte) != 0) != is_negated;
    case 'x':
      return (std::isxdigit(byte) != 0) != is_negated;
    case 'z':
      return (byte == 0) != is_negated;
    default:
      return name == byte;
  }
}

// `set` includes its brackets.
bool brackets_accept(std::string_view set, unsigned char byte) {
  const auto at = [set](size_t index) { return static_cast<unsigned char>(set[index]); };
  const bool is_negated = set[1] == '^';
  const size_t end = set.size() - 1;
  for (size_t i = is_negated ? 2 : 1; i < end; ++i) {
    bool is_member = at(i) == byte;
    if (set[i] == '%') {
      is_member = class_accepts(at(++i), byte);
    } else if (i + 2 < end && set[i + 1] == '-') {
      is_member = at(i) <= byte && byte <= at(i + 2);
      i += 2;
    }
    if (is_member) return !is_negated;
  }
  return is_negated;
}

bool set_accepts(std::string_view set, char character) {
  if (set.size() == 1) return set[0] == '.' || set[0] == character;
  const auto byte = static_cast<unsigned char>(character);
  if (set[0] == '%') return class_accepts(static_cast<unsigned char>(set[1]), byte);
  return brackets_accept(set, byte);
}

}  // namespace

bool PatternMatcher::find(size_t first, size_t last) {
  if (first > last) return false;
  if (match_at(first)) return true;
  const std::string_view set = leading_set();
  for (size_t at = first + 1; at <= last; ++at) {
    if ((set.empty() || accepts(set, at)) && match_at(at)) return true;
  }
  return false;
}

std::string_view PatternMatcher::leading_set() {
  state_.item = pattern_;
  while (*state_.item == '(') ++state_.item;
  const char first = *state_.item;
  if (first == '\0' || first == ')' || first == '$') return {};
  const char second = state_.item[1];
  if (first == '%' && (second == 'b' || second == 'f' || (second >= '0' && second <= '9'))) {
    return {};
  }
  const std::string_view set = take_set();
  const char quantifier = *state_.item;
  return quantifier == '*' || quantifier == '?' || quantifier == '-' ? std::string_view() : set;
}

bool PatternMatcher::match_at(size_t begin) {
  begin_ = begin;
  state_ = {.item = pattern_, .offset = begin};
  choices_.clear();
  meter_.spend(1);
  while (*state_.item != '\0') {
    meter_.spend(1);
    if (!match_item() && !backtrack()) return false;
  }
  return true;
}

bool PatternMatcher::match_item() {
  const char first = state_.item[0];
  const char second = state_.item[1];
  if (first == '(') {
    open_capture();
    return true;
  }
  if (first == ')') {
    close_capture();
    return true;
  }
  if (first == '$' && second == '\0') {
    ++state_.item;
    return state_.offset == subject_.size();
  }
  if (first == '%') {
    if (second == 'b') return match_balanced();
    if (second == 'f') return match_frontier();
    if (second >= '0' && second <= '9') return match_back_reference();
  }
  return match_repetition();
}

bool PatternMatcher::match_repetition() {
  const std::string_view set = take_set();
  const char quantifier = *state_.item;
  if (quantifier == '-') {
    ++state_.item;
    if (accepts(set, state_.offset)) add_choice(0, set);
    return true;
  }
  const bool is_optional = quantifier == '*' || quantifier == '?';
  const bool repeats = quantifier == '*' || quantifier == '+';
  if (is_optional || repeats) ++state_.item;
  if (!accepts(set, state_.offset)) return is_optional;
  const size_t offset_min = is_optional ? state_.offset : state_.offset + 1;
  size_t offset = state_.offset + 1;
  while (repeats && accepts(set, offset)) ++offset;
  state_.offset = offset;
  // Nothing can fail behind the last item.
  if (offset > offset_min && *state_.item != '\0') add_choice(offset_min, {});
  return true;
}

bool PatternMatcher::match_balanced() {
  const char opening = state_.item[2];
  if (opening == '\0' || state_.item[3] == '\0') luaL_error(lua_, "unbalanced pattern");
  const char closing = state_.item[3];
  state_.item += 4;
  if (!subject_.substr(state_.offset).starts_with(opening)) return false;
  size_t depth = 1;
  for (++state_.offset; depth > 0 && state_.offset < subject_.size(); ++state_.offset) {
    meter_.spend(1);
    if (subject_[state_.offset] == closing) {
      --depth;
    } else if (subject_[state_.offset] == opening) {
      ++depth;
    }
  }
  return depth == 0;
}

bool PatternMatcher::match_frontier() {
  state_.item += 2;
  if (*state_.item != '[') luaL_error(lua_, "missing '[' after '%%f' in pattern");
  const std::string_view set = take_set();
  const size_t offset = state_.offset;
  meter_.spend(set.size());
  return !set_accepts(set, offset == 0 ? '\0' : subject_[offset - 1]) &&
         set_accepts(set, offset == subject_.size() ? '\0' : subject_[offset]);
}

bool PatternMatcher::match_back_reference() {
  const auto number = static_cast<size_t>(state_.item[1] - '0');
  state_.item += 2;
  if (number == 0 || number > state_.captures || is_unclosed(number - 1)) {
    luaL_error(lua_, "invalid capture index");
    return false;
  }
  const Capture& capture = captures_[number - 1];
  if (capture.size > subject_.size() - state_.offset) return false;
  meter_.spend(capture.size);
  const std::string_view found = subject_.substr(state_.offset, capture.size);
  state_.offset += capture.size;
  return found == subject_.substr(capture.begin, capture.size);
}

void PatternMatcher::open_capture() {
  if (state_.captures >= kCapturesMax) {
    luaL_error(lua_, "too many captures");
    return;
  }
  const bool is_position = state_.item[1] == ')';
  captures_[state_.captures] = {.begin = state_.offset, .size = kPositionCapture};
  if (!is_position) state_.unclosed |= 1U << state_.captures;
  ++state_.captures;
  state_.item += is_position ? 2 : 1;
}

void PatternMatcher::close_capture() {
  if (state_.unclosed == 0) luaL_error(lua_, "invalid pattern capture");
  const uint32_t innermost = std::bit_floor(state_.unclosed);
  Capture& capture = captures_[static_cast<size_t>(std::countr_zero(innermost))];
  capture.size = state_.offset - capture.begin;
  state_.unclosed ^= innermost;
  ++state_.item;
}

std::string_view PatternMatcher::take_set() {
  const char* const set = state_.item;
  size_t size = 1;
  if (set[0] == '%') {
    if (set[1] == '\0') luaL_error(lua_, "malformed pattern (ends with '%%')");
    size = 2;
  } else if (set[0] == '[') {
    // A ']' in the first position is a member.
    const size_t first = set[1] == '^' ? 2 : 1;
    for (size = first; size == first || set[size] != ']'; ++size) {
      if (set[size] == '%') ++size;
      if (set[size] == '\0') luaL_error(lua_, "malformed pattern (missing ']')");
    }
    ++size;
  }
  state_.item += size;
  return {set, size};
}

bool PatternMatcher::accepts(std::string_view set, size_t offset) {
  meter_.spend(set.size());
  return offset < subject_.size() && set_accepts(set, subject_[offset]);
}

void PatternMatcher::add_choice(size_t offset_min, std::string_view lazy_set) {
  constexpr size_t kUsualChoices = 8;
  if (choices_.size() == kChoicesMax) luaL_error(lua_, "pattern too complex");
  choices_.reserve(kUsualChoices);
  choices_.push_back({.after = state_, .offset_min = offset_min, .lazy_set = lazy_set});
}

// Patterns have no alternation, so a capture that was closed before a choice is still intact.
bool PatternMatcher::backtrack() {
  if (choices_.empty()) return false;
  Choice& choice = choices_.back();
  const bool has_more = choice.lazy_set.empty() ? --choice.after.offset > choice.offset_min
                                                : accepts(choice.lazy_set, ++choice.after.offset);
  state_ = choice.after;
  if (!has_more) choices_.pop_back();
  return true;
}

void PatternMatcher::push_capture(size_t index) {
  std::string_view text = matched();
  if (index < state_.captures) {
    if (is_unclosed(index)) luaL_error(lua_, "unfinished capture");
    const Capture& capture = captures_[index];
    if (capture.size == kPositionCapture) {
      return lua_pushnumber(lua_, static_cast<lua_Number>(capture.begin + 1));
    }
    text = subject_.substr(capture.begin, capture.size);
  } else if (index > 0) {
    luaL_error(lua_, "invalid capture index");
  }
  meter_.spend(text.size());
  lua_pushlstring(lua_, text.data(), text.size());
}

int PatternMatcher::push_captures() {
  const uint32_t count = has_captures() ? state_.captures : 1;
  luaL_checkstack(lua_, static_cast<int>(count), "too many captures");
  for (size_t i = 0; i < count; ++i) push_capture(i);
  return static_cast<int>(count);
}

}  // namespace quoris::script
