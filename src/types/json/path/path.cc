#include "types/json/path/path.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "types/json/document/value.h"
#include "types/json/text/parser.h"

namespace quoris::types::json {

namespace {

bool is_digit(char c) { return c >= '0' && c <= '9'; }

bool is_name_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || is_digit(c) ||
         static_cast<uint8_t>(c) >= 0x80 ||
         std::string_view("_-:/$#%+~^`").find(c) != std::string_view::npos;
}

// Each method returns false after it has recorded an error.
class PathParser {
 public:
  PathParser(std::string_view text, Budget& budget) : text_(text), budget_(budget) {}

  Checked<Path> parse() {
    Path path{.text = text_};
    path.is_legacy = text_ != "$" && !text_.starts_with("$.") && !text_.starts_with("$[");
    if (text_ == "." || text_ == "$") return path;
    path.segments.reserve(4);
    at_ = path.is_legacy ? 0 : 1;
    const bool lacks_dot = path.is_legacy && !text_.starts_with('.');
    if ((!lacks_dot || dotted(path.segments.emplace_back())) && segments(path.segments) &&
        (at_ == text_.size() || fail("expected `.`, `..` or `[`"))) {
      return path;
    }
    return std::move(error_);
  }

 private:
  bool fail(std::string_view reason) {
    constexpr size_t kShownMax = 64;
    const size_t shown = std::min(at_, kShownMax);
    error_ = "ERR Error occurred on position " + std::to_string(at_ + 1) + ", \"";
    error_.append(text_.substr(at_ - shown, shown)).append(" <<<<---- ");
    error_.append(text_.substr(at_, kShownMax)).append("\", ").append(reason);
    std::ranges::replace(error_, '\0', ' ');
    return false;
  }

  bool spend(uint64_t steps) {
    if (!budget_.spend(steps)) error_ = errors::kTooManySteps;
    return !budget_.is_exceeded();
  }

  bool count_part() {
    return ++parts_ <= kPathPartsMax ? spend(1) : fail("the path has more than 512 parts");
  }

  // Skips spaces, and returns the next character, or 0 at the end.
  char peek() {
    while (at_ < text_.size() && text_[at_] == ' ') ++at_;
    return at_ < text_.size() ? text_[at_] : '\0';
  }

  bool accept(std::string_view token) {
    if (peek() != token.front() || !text_.substr(at_).starts_with(token)) return false;
    at_ += token.size();
    return true;
  }

  bool segments(std::vector<Segment>& out) {
    while (peek() == '.' || peek() == '[') {
      if (!count_part()) return false;
      Segment& segment = out.emplace_back();
      segment.is_recursive = accept("..");
      if (!segment.is_recursive) accept(".");
      if (!dotted(segment)) return false;
    }
    return true;
  }

  // Parses what may follow a dot.
  bool dotted(Segment& segment) {
    if (accept("[")) return selector(segment) && (accept("]") || fail("expected `]`"));
    if (accept("*")) {
      segment.type = Segment::Type::wildcard;
      return true;
    }
    const size_t start = at_;
    while (at_ < text_.size() && is_name_character(text_[at_])) ++at_;
    segment.name = text_.substr(start, at_ - start);
    return at_ > start || fail("expected a name, `*` or `[`");
  }

  bool selector(Segment& segment) {
    if (accept("*")) {
      segment.type = Segment::Type::wildcard;
      return true;
    }
    if (accept("?")) {
      segment.type = Segment::Type::filter;
      segment.filter = std::make_unique<Filter>();
      return nested(*segment.filter);
    }
    const bool has_names = is_at_string();
    if (!has_names && !is_at_number() && peek() != ':') {
      return fail("expected an index, a slice, a quoted name, `*` or `?`");
    }
    if (peek() != ':' && !choice(segment, has_names)) return false;
    if (!has_names && accept(":")) return slice(segment);
    if (peek() != ',') return true;
    segment.choices.push_back({.type = std::exchange(segment.type, Segment::Type::union_of),
                               .name = segment.name,
                               .index = segment.index});
    constexpr uint64_t kStepsPerChoice = 100;  // bounds the memory of a union
    while (accept(",")) {
      if (!spend(kStepsPerChoice) || !choice(segment.choices.emplace_back(), has_names)) {
        return false;
      }
    }
    return true;
  }

  bool choice(Segment& segment, bool is_name) {
    if (is_name) return is_at_string() ? string(segment.name) : fail("expected a quoted name");
    segment.type = Segment::Type::index;
    return integer(segment.index);
  }

  // Parses what follows the first colon.
  bool slice(Segment& segment) {
    segment.type = Segment::Type::slice;
    if (is_at_number() && !integer(segment.end)) return false;
    if (!accept(":") || !is_at_number()) return true;
    const size_t start = at_;
    if (!integer(segment.step)) return false;
    if (segment.step > 0) return true;
    at_ = start;
    return fail("expected a positive step");
  }

  bool is_at_number() { return peek() == '-' || is_digit(peek()); }

  bool is_at_string() { return peek() == '"' || peek() == '\''; }

  bool integer(int64_t& out) {
    peek();
    const auto [end, error] = std::from_chars(text_.data() + at_, text_.data() + text_.size(), out);
    if (error != std::errc()) return fail("expected a 64-bit integer");
    at_ = static_cast<size_t>(end - text_.data());
    return true;
  }

  // A backslash protects a quote or a backslash. Before any other character it stands for itself,
  // as regular expressions need.
  bool string(std::string& out) {
    const char quote = text_[at_++];
    for (; at_ < text_.size() && text_[at_] != quote; ++at_) {
      if (text_[at_] == '\\' && at_ + 1 < text_.size() &&
          (text_[at_ + 1] == quote || text_[at_ + 1] == '\\')) {
        ++at_;
      }
      out.push_back(text_[at_]);
    }
    if (at_ == text_.size()) return fail("expected a closing quote");
    ++at_;
    return true;
  }

  bool nested(Filter& filter) {
    if (++depth_ > kFilterDepthMax) return fail("filters are nested more than 32 deep");
    const bool is_sound = list(filter, Filter::Type::any);
    --depth_;
    return is_sound;
  }

  // Parses the rule `any` or `all`.
  bool list(Filter& filter, Filter::Type type) {
    const bool is_any = type == Filter::Type::any;
    std::vector<Filter> operands;
    do {
      Filter& operand = operands.emplace_back();
      if (!(is_any ? list(operand, Filter::Type::all) : test(operand))) return false;
    } while (accept(is_any ? "||" : "&&"));
    if (operands.size() == 1) {
      filter = std::move(operands.front());
    } else {
      filter = {.type = type, .operands = std::move(operands)};
    }
    return true;
  }

  bool test(Filter& filter) {
    using enum Filter::Type;
    constexpr auto kOperators = std::to_array<std::pair<std::string_view, Filter::Type>>({
        {"==", equal},
        {"!=", not_equal},
        {"<=", less_or_equal},
        {">=", greater_or_equal},
        {"<", less},
        {">", greater},
        {"=~", matches},
    });
    if (accept("(")) return nested(filter) && (accept(")") || fail("expected `)`"));
    if (!count_part() || !term(filter.left)) return false;
    for (const auto& [token, type] : kOperators) {
      if (!accept(token)) continue;
      filter.type = type;
      const bool is_regex = type == matches && is_at_string();
      const size_t start = at_;
      if (!term(filter.right)) return false;
      if (!is_regex) return true;
      const std::string_view pattern = Value(filter.right.literal.data()).string();
      if (filter.regex.emplace(pattern, budget_).is_valid()) return true;
      at_ = start;
      return spend(0) && fail("the regular expression is malformed or too large");
    }
    return true;
  }

  bool term(Term& out) {
    if (peek() == '@' || peek() == '$') {
      out.type = text_[at_++] == '@' ? Term::Type::current : Term::Type::root;
      return segments(out.segments);
    }
    if (is_at_string()) {
      std::string text;
      if (!string(text)) return false;
      packed::append_string(out.literal, text);
      return true;
    }
    size_t end = at_;
    while (end < text_.size() && (is_name_character(text_[end]) || text_[end] == '.')) {
      ++end;
    }
    Builder builder;
    if (parse_json(text_.substr(at_, end - at_), builder, budget_.breath())) {
      return fail("expected `@`, `$`, a number, a string, `true`, `false` or `null`");
    }
    out.literal = builder.value();
    at_ = end;
    return true;
  }

  std::string_view text_;
  Budget& budget_;
  size_t at_ = 0;
  size_t parts_ = 0;
  size_t depth_ = 0;
  std::string error_;
};

}  // namespace

std::string Path::normalized() const {
  if (!is_legacy) return std::string(text);
  if (text == ".") return "$";
  return (text.starts_with('.') ? "$" : "$.") + std::string(text);
}

bool are_static(const std::vector<Segment>& segments) {
  return std::ranges::all_of(segments, [](const Segment& segment) {
    return !segment.is_recursive &&
           (segment.type == Segment::Type::name || segment.type == Segment::Type::index);
  });
}

Checked<Path> parse_path(std::string_view text, Budget& budget) {
  if (!budget.spend_bytes(text.size())) return std::string(errors::kTooManySteps);
  const bool is_ascii = std::ranges::all_of(text, [](char c) { return (c & 0x80) == 0; });
  if (!is_ascii && !is_utf8(text)) return std::string(errors::kNotUtf8);
  return PathParser(text, budget).parse();
}

}  // namespace quoris::types::json
