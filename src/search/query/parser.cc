// The grammar, by recursive descent. The dialects differ in what binds first:
//
//   dialect 1   bare words in a row, `|`, `@field:`, intersection, `-`, `~`
//   dialect 2   `@field:` `-` `~`, intersection, `|`
#include "search/query/parser.h"

#include <limits>
#include <utility>

#include "base/text.h"
#include "search/limits.h"
#include "search/query/errors.h"
#include "search/query/tree_builder.h"

namespace quoris::search {
namespace matching {
namespace {

constexpr uint8_t kEditsMax = 3;
constexpr Bound kLowest{.value = -std::numeric_limits<double>::infinity()};
constexpr Bound kHighest{.value = std::numeric_limits<double>::infinity()};

bool is_term(const Token& token) {
  return token.kind == TokenKind::word || token.kind == TokenKind::parameter ||
         token.kind == TokenKind::quoted || token.kind == TokenKind::wildcard;
}

bool is_plain_term(const Token& token) {
  return (token.kind == TokenKind::word || token.kind == TokenKind::parameter) && !token.has_star();
}

bool begins_operand(const Token& token) {
  return is_term(token) || token.kind == TokenKind::field || token.is("(") || token.is("-") ||
         token.is("~") || token.is("%");
}

class Parser {
 public:
  Parser(std::string_view text, const QueryOptions& options, const Schema& schema)
      : is_modern_(options.dialect > 1),
        reader_(text, options),
        builder_(reader_, options, schema) {
    if (!options.in_fields.empty()) fields_ = builder_.narrow({}, options.in_fields);
  }

  Result<Query> parse() {
    Operand root;
    if (accept_star()) {
      root = builder_.everything();
    } else if (lexer().peek().kind != TokenKind::end) {
      root = expression();
    }
    if (is_modern_ && lexer().accept("=>")) nearest();
    if (lexer().peek().kind != TokenKind::end) reader_.fail_at(lexer().peek());
    return builder_.finish(root);
  }

 private:
  // The operator whose operand an intersection is, in dialect 1.
  enum class Under : uint8_t { nothing, optional, negation };

  Lexer& lexer() { return reader_.lexer; }

  // `*` is only valid as the whole filter.
  bool accept_star() {
    Lexer ahead = lexer();
    size_t open = 0;
    while (is_modern_ && open < kDepthMax && ahead.accept("(")) ++open;
    if (!ahead.accept("*")) return false;
    lexer() = ahead;
    for (; open > 0; --open) reader_.expect(")");
    return true;
  }

  Operand expression() { return is_modern_ ? alternatives() : intersection(Under::nothing); }

  template <class Parse, class Continues>
  Operand list(NodeKind kind, const Parse& parse_operand, const Continues& continues) {
    const Operand first = parse_operand();
    if (!continues()) return first;
    std::vector<Operand> operands{first};
    do {
      if (const Operand next = parse_operand()) operands.push_back(next);
    } while (continues());
    return builder_.combine(kind, operands);
  }

  Operand alternatives() {
    return list(
        NodeKind::any_of, [&] { return is_modern_ ? intersection(Under::nothing) : operand(); },
        [&] { return lexer().accept("|"); });
  }

  Operand intersection(Under under) {
    const auto continues = [&] {
      const Token token = lexer().peek();
      if (token.is("~")) return under == Under::nothing;
      if (token.is("-") || token.kind == TokenKind::quoted) return under != Under::negation;
      return begins_operand(token);
    };
    return list(
        NodeKind::all_of, [&] { return is_modern_ ? operand() : alternatives(); }, continues);
  }

  // All recursion passes through here.
  Operand operand() {
    if (depth_++ > kDepthMax) reader_.fail_limit(kDepthMax, "levels of nesting");
    const Operand result = bare_operand();
    attributes([&](auto name, auto value) { builder_.set_attribute(result, name, value); });
    --depth_;
    return result;
  }

  Operand bare_operand() {
    if (std::exchange(has_closed_group_, false)) return closed_group_;
    if (is_term(lexer().peek())) return words();
    const Token token = lexer().take();
    if (token.kind == TokenKind::field) return field(unescape(token.text));
    if (token.is("-")) return prefixed(NodeKind::negation, Under::negation);
    if (token.is("~")) return prefixed(NodeKind::optional, Under::optional);
    if (token.is("%")) return fuzzy();
    if (!token.is("(")) {
      reader_.fail_at(token);
      return std::nullopt;
    }
    return groups();
  }

  // Libraries spell a list as (((a | b) | c) | d), so a run of parentheses takes no recursion.
  Operand groups() {
    size_t open = 1;
    for (; lexer().accept("("); ++open) {
      if (open == kQueryNodesMax) reader_.fail_limit(kDepthMax, "levels of nesting");
    }
    for (;;) {
      const Operand inner = expression();
      reader_.expect(")");
      if (--open == 0 || reader_.error()) return inner;
      closed_group_ = inner;
      has_closed_group_ = true;
    }
  }

  Operand prefixed(NodeKind kind, Under under) {
    reader_.count_token();
    return builder_.combine(kind, {is_modern_ ? operand() : intersection(under)});
  }

  Operand words() {
    const Token first = lexer().peek();
    if (is_modern_ && first.is_bare_word() && equals_ignoring_case(first.text, "ismissing")) {
      if (const Operand missing = missing_field()) return missing;
    }
    return list(
        NodeKind::all_of, [&] { return builder_.text(lexer().take(), fields_); },
        [&] { return !is_modern_ && first.is_bare_word() && lexer().peek().is_bare_word(); });
  }

  // Without a parenthesis, `ismissing` is an ordinary word.
  Operand missing_field() {
    Lexer ahead = lexer();
    ahead.take();
    if (!ahead.accept("(")) return std::nullopt;
    lexer() = ahead;
    const Token name = reader_.expect(TokenKind::field);
    reader_.expect(")");
    return builder_.missing(unescape(name.text));
  }

  Operand fuzzy() {
    uint8_t edits = 1;
    while (edits < kEditsMax && lexer().accept("%")) ++edits;
    const Token token = lexer().take();
    if (!is_plain_term(token)) reader_.fail_at(token);
    for (uint8_t i = 0; i < edits; ++i) reader_.expect("%");
    return builder_.fuzzy(token, edits, fields_);
  }

  Operand field(const std::string& name) {
    if (const Operand compared = is_modern_ ? comparison(name) : Operand()) return compared;
    std::vector<std::string> names;
    while (lexer().accept("|")) {
      names.push_back(unescape(reader_.expect(TokenKind::word).text));
      if (names.size() == kFieldsMax) reader_.fail_limit(kFieldsMax, "fields in a list");
    }
    reader_.expect(":");
    if (names.empty() && lexer().accept("{")) return tags(name);
    if (names.empty() && lexer().accept("[")) {
      const Operand result = bracket(name);
      reader_.expect("]");
      return result;
    }
    names.push_back(name);
    FieldMask outer = std::exchange(fields_, builder_.narrow(fields_, names));
    const Operand inner = is_modern_ ? operand() : alternatives();
    fields_ = std::move(outer);
    return inner;
  }

  Operand comparison(std::string_view name) {
    for (const std::string_view sign : {"==", "!=", "<=", ">=", "<", ">"}) {
      if (!lexer().accept_bytes(sign)) continue;
      const Bound bound{.value = reader_.take_bound().value, .is_excluded = sign.size() == 1};
      const Operand range =
          builder_.range(name, sign[0] == '<' ? kLowest : bound, sign[0] == '>' ? kHighest : bound);
      // `!=` also matches the documents that lack the field.
      return sign == "!=" ? builder_.combine(NodeKind::negation, {range}) : range;
    }
    return std::nullopt;
  }

  Operand tags(std::string_view name) {
    const auto tag_field = builder_.find_field(name, FieldType::tag);
    const auto tag = [&]() -> Operand {
      const Token token = lexer().take();
      if (!is_term(token) || (token.kind == TokenKind::quoted && !is_modern_)) {
        reader_.fail_at(token);
      }
      TermText value;
      for (Token each = token;; each = lexer().take()) {
        if (each.has_plus_sign) value.append({"+", "+"});
        value.append(reader_.text_of(each));
        if (!is_plain_term(token) || !is_plain_term(lexer().peek())) break;
        value.append({" ", " "});
      }
      return builder_.tag(tag_field, token, value);
    };
    const Operand any = list(NodeKind::any_of, tag, [&] { return lexer().accept("|"); });
    reader_.expect("}");
    return any;
  }

  Operand bracket(std::string_view name) {
    if (is_modern_ && accept_keyword("VECTOR_RANGE")) {
      const double radius = reader_.take_bound().value;
      return builder_.vector_range(name, blob(), radius);
    }
    const Bound first = reader_.take_bound();
    if (is_modern_ && !first.is_excluded && lexer().peek().is("]")) {
      return builder_.range(name, first, first);
    }
    const Bound second = reader_.take_bound();
    if (lexer().peek().is("]")) return builder_.range(name, first, second);
    const double radius = reader_.take_bound().value;
    return builder_.circle(name, {.longitude = first.value, .latitude = second.value}, radius,
                           argument());
  }

  void nearest() {
    reader_.expect("[");
    if (!accept_keyword("KNN")) reader_.fail_at(lexer().peek());
    const Token count = lexer().take_argument();
    const auto k = parse_uint64(reader_.value_of(count));
    if (!k) reader_.fail_at(count);
    const std::string vector_field = unescape(reader_.expect(TokenKind::field).text);
    builder_.set_nearest(vector_field, blob(), k.value_or(0));
    while (lexer().peek().is_bare_word()) {
      const Token option = lexer().take();
      builder_.set_nearest_option(option.text, argument());
    }
    reader_.expect("]");
    attributes([&](auto name, auto value) { builder_.set_nearest_option(name, value); });
  }

  // Reads `=>{$name: value; ...}`, if it follows.
  template <class Set>
  void attributes(const Set& set) {
    while (lexer().peek().is("=>")) {
      Lexer ahead = lexer();
      ahead.take();
      if (!ahead.accept("{")) return;
      lexer() = ahead;
      while (lexer().peek().kind == TokenKind::parameter) {
        const Token name = lexer().take();
        reader_.expect(":");
        set(name.text, argument());
        if (!lexer().accept(";")) break;
      }
      reader_.expect("}");
    }
  }

  bool accept_keyword(std::string_view keyword) {
    const Token token = lexer().peek();
    if (!token.is_bare_word() || !equals_ignoring_case(token.text, keyword)) return false;
    lexer().take();
    return true;
  }

  std::string_view argument() { return reader_.value_of(lexer().take_argument()); }

  std::string_view blob() {
    const Token token = lexer().take_argument();
    if (!token.text.starts_with('$')) reader_.fail_at(token);
    return reader_.value_of(token);
  }

  bool is_modern_;  // dialect 2 or later
  Reader reader_;
  TreeBuilder builder_;
  FieldMask fields_;  // those that the enclosing `@field:` and INFIELDS allow
  size_t depth_ = 0;
  // The first operand of the next expression, if groups() has parsed it already.
  bool has_closed_group_ = false;
  Operand closed_group_;
};

}  // namespace
}  // namespace matching

Result<Query> parse_query(std::string_view text, const QueryOptions& options,
                          const Schema& schema) {
  Result<Query> query = matching::Parser(text, options, schema).parse();
  const bool uses_parameters = !options.params.empty() && text.find('$') != std::string_view::npos;
  if (query || options.dialect != 1 || !uses_parameters) return query;
  return Error{query.error().code,
               query.error().message + std::string(matching::errors::kDialectHint)};
}

}  // namespace quoris::search
