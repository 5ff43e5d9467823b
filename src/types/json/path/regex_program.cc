#include "types/json/path/regex_program.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <utility>

namespace quoris::types::json {

namespace {

// The steps also bound the memory of all patterns of a command, to about a byte for each step.
constexpr uint64_t kStepsPerPattern = 200;
constexpr uint64_t kStepsPerPatternByte = 100;
constexpr uint64_t kStepsPerInstruction = 20;

struct RegexFlags {
  bool ignores_case = false;
  bool is_multiline = false;
  bool dot_takes_newline = false;
  bool ignores_space = false;
  bool is_unicode = true;
};

struct Repetition {
  static constexpr uint32_t kUnlimited = UINT32_MAX;

  uint32_t min = 0;
  uint32_t max = kUnlimited;
};

// Each parsing method returns false for an error. Jumps are relative, so code can be moved.
class RegexCompiler {
 public:
  RegexCompiler(std::string_view pattern, Budget& budget) : rest_(pattern), budget_(budget) {}

  std::optional<RegexProgram> compile() {
    if (!alternatives() || !rest_.empty() || !is_within_limits()) return std::nullopt;
    return RegexProgram{.code = std::move(code_), .sets = std::move(sets_)};
  }

 private:
  using Op = RegexInstruction::Type;
  using SetType = CharacterSet::Type;

  [[nodiscard]] bool is_within_limits() const {
    return code_.size() <= kRegexPartsMax && items_ <= kRegexPartsMax && depth_ <= kRegexDepthMax &&
           !budget_.is_exceeded();
  }

  // --- tokens -----------------------------------------------------------------------------------

  bool accept(std::string_view token) {
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }

  [[nodiscard]] bool is_at_one_of(std::string_view characters) const {
    return !rest_.empty() && characters.find(rest_.front()) != std::string_view::npos;
  }

  std::string_view take(size_t size) {
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  // Skips what the flag x ignores. Returns false at the end of the pattern.
  bool has_more() {
    while (flags_.ignores_space && is_at_one_of(" \t\n\v\f\r#")) {
      take(rest_.front() == '#' ? rest_.find('\n') : 1);
    }
    return !rest_.empty();
  }

  // Returns how many digits it has taken. A number that is too large exceeds every limit.
  size_t number(uint32_t& out, int base, size_t digits_max = std::string_view::npos) {
    const std::string_view digits = rest_.substr(0, digits_max);
    const auto [end, error] =
        std::from_chars(digits.data(), digits.data() + digits.size(), out, base);
    if (error == std::errc::result_out_of_range) out = INT32_MAX;
    return take(static_cast<size_t>(end - digits.data())).size();
  }

  // --- structure --------------------------------------------------------------------------------

  void emit(Op type, ptrdiff_t operand) {
    code_.push_back({.type = type, .operand = static_cast<int32_t>(operand)});
  }

  void emit(CharacterSet set) {
    ++items_;
    emit(Op::character, std::ssize(sets_));
    sets_.push_back(std::move(set));
  }

  void emit(const std::vector<RegexInstruction>& part) {
    code_.insert(code_.end(), part.begin(), part.end());
  }

  std::vector<RegexInstruction> take_code(size_t start) {
    std::vector<RegexInstruction> part(code_.begin() + static_cast<ptrdiff_t>(start), code_.end());
    code_.resize(start);
    budget_.spend(part.size());
    return part;
  }

  // Lets these jumps or forks lead behind the code so far.
  void resolve(const std::vector<size_t>& exits) {
    for (const size_t at : exits) code_[at].operand = static_cast<int32_t>(code_.size() - at);
  }

  bool alternatives() {
    std::vector<size_t> exits;
    for (size_t start = code_.size(); is_within_limits() && sequence(); start = code_.size()) {
      if (!accept("|")) {
        resolve(exits);
        return true;
      }
      const auto branch = take_code(start);
      emit(Op::fork, std::ssize(branch) + 2);
      emit(branch);
      exits.push_back(code_.size());
      emit(Op::jump, 0);
    }
    return false;
  }

  bool sequence() {
    std::optional<size_t> last;  // the start of what a repetition applies to
    while (has_more() && !is_at_one_of("|)")) {
      if (const std::optional<Repetition> count = repetition()) {
        accept("?");  // greed does not change whether there is a match
        if (!last || !repeat(*last, *count)) return false;
      } else if (accept("\\Q")) {
        while (!rest_.empty() && !accept("\\E") && is_within_limits()) {
          last = code_.size();
          const char32_t code = Character::take_from(rest_).code;
          emit(range(code, code));
        }
      } else {
        last = code_.size();
        if (!atom()) return false;
      }
      if (!is_within_limits()) return false;
    }
    return true;
  }

  std::optional<Repetition> repetition() {
    if (accept("*")) return Repetition();
    if (accept("+")) return Repetition{.min = 1};
    if (accept("?")) return Repetition{.max = 1};
    const std::string_view start = rest_;
    const auto bound = [this](uint32_t& out) {
      take(rest_.find_first_not_of(' '));
      const bool is_given = number(out, 10) > 0;
      take(rest_.find_first_not_of(' '));
      return is_given;
    };
    if (Repetition count; accept("{") && bound(count.min)) {
      count.max = count.min;
      if (accept(",") && !bound(count.max)) count.max = Repetition::kUnlimited;
      if (accept("}")) return count;
    }
    rest_ = start;
    return std::nullopt;
  }

  bool repeat(size_t start, Repetition count) {
    const auto part = take_code(start);
    const bool loops = count.max == Repetition::kUnlimited;
    const uint64_t copies = loops ? std::max(count.min, 1U) : count.max;
    const uint64_t size = copies * std::max<size_t>(part.size(), 1);
    if (count.min > count.max || size > kRegexPartsMax) return false;
    if (!budget_.spend(kStepsPerInstruction * size)) return false;
    std::vector<size_t> exits;
    for (uint64_t copy = 0; copy < copies; ++copy) {
      if (copy >= count.min) {
        exits.push_back(code_.size());
        emit(Op::fork, 0);
      }
      emit(part);
    }
    if (loops) emit(Op::fork, -std::ssize(part));
    resolve(exits);
    return true;
  }

  bool atom() {
    if (accept("(")) return group();
    if (const std::optional<RegexAnchor> found = anchor()) {
      code_.push_back({.type = Op::anchor, .anchor = *found, .is_unicode = flags_.is_unicode});
      return true;
    }
    CharacterSet set;
    if (accept(".")) {
      if (!flags_.dot_takes_newline) set = range('\n', '\n');
      set.is_negated = true;
    } else if (!(accept("[") ? bracketed(set) : item(set, false))) {
      return false;
    }
    emit(std::move(set));
    return true;
  }

  std::optional<RegexAnchor> anchor() {
    using enum RegexAnchor;
    if (accept("^")) return flags_.is_multiline ? line_start : text_start;
    if (accept("$")) return flags_.is_multiline ? line_end : text_end;
    if (accept("\\A")) return text_start;
    if (accept("\\z")) return text_end;
    if (accept("\\<") || accept("\\b{start}")) return word_start;
    if (accept("\\>") || accept("\\b{end}")) return word_end;
    if (rest_.starts_with("\\b{start-") || rest_.starts_with("\\b{end-")) return std::nullopt;
    if (accept("\\b")) return word_boundary;
    if (accept("\\B")) return no_word_boundary;
    return std::nullopt;
  }

  bool group() {
    const RegexFlags outer = flags_;
    if (accept("?P<") || accept("?<")) {
      if (take(rest_.find_first_of(">=!()")).empty() || !accept(">")) return false;
    } else if (accept("?")) {
      set_flags(true);
      if (accept("-")) set_flags(false);
      if (accept(")")) return true;  // the flags hold for the rest of the enclosing group
      if (!accept(":")) return false;
    }
    ++depth_;
    if (!alternatives()) return false;
    --depth_;
    flags_ = outer;
    return accept(")");
  }

  void set_flags(bool value) {
    for (const char letter : take(rest_.find_first_not_of("imsxuU"))) {
      if (letter == 'i') flags_.ignores_case = value;
      if (letter == 'm') flags_.is_multiline = value;
      if (letter == 's') flags_.dot_takes_newline = value;
      if (letter == 'x') flags_.ignores_space = value;
      if (letter == 'u') flags_.is_unicode = value;
    }
  }

  // --- characters -------------------------------------------------------------------------------

  CharacterSet range(char32_t first, char32_t last) {
    return CharacterSet::range(first, last, flags_.ignores_case, budget_);
  }

  [[nodiscard]] bool is_at_set_operator() const {
    return rest_.starts_with("&&") || rest_.starts_with("--") || rest_.starts_with("~~");
  }

  // Parses what follows "[".
  bool bracketed(CharacterSet& set) {
    ++depth_;
    const bool is_negated = has_more() && accept("^");
    while (has_more() && accept("-")) set.parts.push_back(range('-', '-'));
    if (set.parts.empty() && accept("]")) set.parts.push_back(range(']', ']'));
    if (!items(set)) return false;
    while (is_at_set_operator()) {
      const std::string_view sign = take(2);
      CharacterSet both{.type = sign == "~~" ? SetType::odd_of : SetType::all_of};
      both.parts.push_back(std::move(set));
      both.parts.push_back({.is_negated = sign == "--"});
      set = std::move(both);
      if (++operators_ > kRegexDepthMax || !items(set.parts.back())) return false;
    }
    set.is_negated = is_negated;
    --depth_;
    return accept("]");
  }

  bool items(CharacterSet& set) {
    for (; is_within_limits() && has_more(); ++items_) {
      if (is_at_one_of("]") || is_at_set_operator()) return true;
      CharacterSet& part = set.parts.emplace_back();
      if (accept_posix(part)) continue;
      if (!(accept("[") ? bracketed(part) : item(part, true))) return false;
    }
    return false;
  }

  bool accept_posix(CharacterSet& set) {
    constexpr size_t kLongest = std::string_view("[:^xdigit:]").size();
    const size_t end = rest_.substr(0, kLongest).find(":]", 3);
    if (!rest_.starts_with("[:") || end == std::string_view::npos) return false;
    const bool is_negated = rest_[2] == '^';
    auto found =
        CharacterSet::posix(rest_.substr(0, end).substr(is_negated ? 3 : 2), flags_.ignores_case);
    if (!found) return false;
    set = std::move(*found);
    set.is_negated = is_negated;
    take(end + 2);
    return true;
  }

  // Parses a character, an escaped class, or in brackets a range.
  bool item(CharacterSet& set, bool may_be_range) {
    if (accept("\\p")) return property(set, false);
    if (accept("\\P")) return property(set, true);
    for (const std::string_view name : {"\\d", "\\s", "\\w", "\\D", "\\S", "\\W"}) {
      if (!accept(name)) continue;
      set = CharacterSet::perl(static_cast<char>(name[1] | 0x20), flags_.is_unicode);
      set.is_negated = name[1] < 'a';
      return true;
    }
    uint32_t first = 0;
    if (!literal(first)) return false;
    uint32_t last = first;
    const bool is_range = may_be_range && has_more() && !rest_.starts_with("-]") &&
                          !is_at_set_operator() && accept("-");
    if ((is_range && !literal(last)) || last < first || last > kCodePointMax) return false;
    set = range(first, last);
    return true;
  }

  bool property(CharacterSet& set, bool is_negated) {
    const bool has_braces = accept("{");
    if (has_braces && accept("^")) is_negated = !is_negated;
    auto found = CharacterSet::property(take(has_braces ? rest_.find('}') : 1), flags_.ignores_case,
                                        budget_);
    if (!found) return false;
    set = std::move(*found);
    set.is_negated = is_negated;
    return !has_braces || accept("}");
  }

  bool literal(uint32_t& code) {
    constexpr std::string_view kControlLetters = "afnrtv";
    constexpr std::string_view kControls = "\a\f\n\r\t\v";
    const bool is_escaped = has_more() && accept("\\");
    if (rest_.empty()) return false;
    if (is_escaped && is_at_one_of("xuU")) {
      const size_t digits = size_t{2} << std::string_view("xuU").find(take(1));
      return accept("{") ? number(code, 16) > 0 && accept("}") : number(code, 16, digits) == digits;
    }
    // One digit other than 0 would be a backreference.
    if (is_escaped && is_at_one_of("01234567")) return number(code, 8, 3) > 1 || code == 0;
    if (is_escaped && is_at_one_of(kControlLetters)) {
      code = static_cast<uint8_t>(kControls[kControlLetters.find(take(1))]);
      return true;
    }
    const bool may_be_escaped = is_at_one_of(" \t\n\r!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~");
    code = Character::take_from(rest_).code;
    return !is_escaped || may_be_escaped;
  }

  std::string_view rest_;
  Budget& budget_;
  RegexFlags flags_;
  size_t depth_ = 0;
  size_t items_ = 0;
  size_t operators_ = 0;  // each makes a set one level deeper
  std::vector<RegexInstruction> code_;
  std::vector<CharacterSet> sets_;
};

}  // namespace

std::optional<RegexProgram> compile_regex(std::string_view pattern, Budget& budget) {
  if (!budget.spend(kStepsPerPattern + kStepsPerPatternByte * pattern.size())) return std::nullopt;
  return RegexCompiler(pattern, budget).compile();
}

}  // namespace quoris::types::json
