#include "search/query/term_pattern.h"

#include <algorithm>
#include <cstring>
#include <numeric>
#include <utility>

namespace quoris::search::matching {
namespace {

// A wildcard takes up to its length times the term's, and one test is not sliced.
constexpr size_t kWildcardMovesMax = 4'000'000;
constexpr size_t kMovesPerStep = 4;
constexpr size_t kSearchedBytesPerStep = 16;

size_t letter_size(char first) {
  const auto byte = static_cast<uint8_t>(first);
  if (byte < 0xC0) return 1;
  if (byte < 0xE0) return 2;
  return byte < 0xF0 ? 3 : 4;
}

// Returns the bytes of a code point as a number. If it is torn, `at` moves beyond the text.
uint32_t take_letter(std::string_view text, size_t& at) {
  const size_t size = letter_size(text[at]);
  uint32_t letter = 0;
  for (const char c : text.substr(at, size)) letter = letter << 8 | static_cast<uint8_t>(c);
  at += size;
  return letter;
}

}  // namespace

TermPattern::TermPattern(PatternShape shape, std::string_view text) : shape_(shape), text_(text) {
  if (shape.kind != PatternKind::fuzzy) return;
  for (size_t at = 0; at < text.size();) letters_.push_back(take_letter(text, at));
  row_.resize(letters_.size() + 1);
}

std::string_view TermPattern::prefix() const {
  if (shape_.kind == PatternKind::prefix) return text_;
  if (shape_.kind == PatternKind::wildcard) return text_.substr(0, text_.find_first_of("*?\\"));
  return {};
}

TermPattern::Verdict TermPattern::test(std::string_view term, Work& work) {
  switch (shape_.kind) {
    case PatternKind::prefix:
      return {.matches = term.starts_with(text_)};
    case PatternKind::suffix:
      return {.matches = term.ends_with(text_)};
    case PatternKind::infix:
      // Unlike string_view::find, memmem takes linear time.
      work.spend(1 + term.size() / kSearchedBytesPerStep);
      return {.matches = memmem(term.data(), term.size(), text_.data(), text_.size()) != nullptr};
    case PatternKind::wildcard:
      return test_wildcard(term, work);
    case PatternKind::fuzzy:
      return test_fuzzy(term, work);
  }
  return {};
}

// Only the last star is ever tried again.
TermPattern::Verdict TermPattern::test_wildcard(std::string_view term, Work& work) const {
  size_t in_text = 0;
  size_t in_term = 0;
  size_t after_star = 0;
  size_t star_end = 0;  // in the term
  for (size_t moves = 1; in_term < term.size(); ++moves) {
    if (moves > kWildcardMovesMax) return {.is_too_costly = true};
    if (moves % kMovesPerStep == 0) work.spend(1);
    const std::string_view rest = text_.substr(in_text);
    const size_t escape = rest.size() > 1 && rest[0] == '\\' ? 1 : 0;
    if (rest == "*") return {.matches = true};
    if (rest.starts_with('*')) {
      after_star = ++in_text;
      star_end = in_term;
    } else if (rest.starts_with('?')) {
      ++in_text;
      in_term += letter_size(term[in_term]);
    } else if (!rest.empty() && rest[escape] == term[in_term]) {
      in_text += 1 + escape;
      ++in_term;
    } else if (after_star > 0) {
      star_end += letter_size(term[star_end]);
      in_text = after_star;
      in_term = star_end;
    } else {
      return {};
    }
  }
  return {.matches = text_.find_first_not_of('*', in_text) == std::string_view::npos};
}

// Source: Wagner and Fischer 1974, with one row.
TermPattern::Verdict TermPattern::test_fuzzy(std::string_view term, Work& work) {
  if (term.empty()) return {};
  std::iota(row_.begin(), row_.end(), 0U);
  for (size_t at = 0; at < term.size();) {
    const uint32_t letter = take_letter(term, at);
    uint32_t diagonal = row_[0]++;
    uint32_t least = row_[0];
    for (size_t i = 1; i < row_.size(); ++i) {
      const uint32_t replaced = diagonal + (letters_[i - 1] == letter ? 0 : 1);
      diagonal = std::exchange(row_[i], std::min(replaced, std::min(row_[i - 1], row_[i]) + 1));
      least = std::min(least, row_[i]);
    }
    work.spend(1 + row_.size() / kMovesPerStep);
    if (least > shape_.edits) return {.dead_prefix = at <= term.size() ? at : 0};
  }
  return {.matches = row_.back() <= shape_.edits};
}

}  // namespace quoris::search::matching
