#include "search/query/reader.h"

#include "base/text.h"
#include "search/limits.h"
#include "search/query/errors.h"

namespace quoris::search::matching {
namespace {

// Parsing is not sliced. The limit leaves room for kQueryNodesMax UUIDs.
constexpr size_t kQueryBytesMax = size_t{4} << 20;
constexpr size_t kTokensMax = 4 * kQueryNodesMax;

}  // namespace

std::optional<Bound> parse_bound(std::string_view text) {
  const bool is_excluded = text.starts_with('(');
  const auto value = parse_double(text.substr(is_excluded ? 1 : 0));
  if (!value) return std::nullopt;
  return Bound{.value = *value, .is_excluded = is_excluded};
}

Reader::Reader(std::string_view text, const QueryOptions& options)
    : lexer(text, options.dialect), options_(options) {
  count_bytes(text.size());
}

void Reader::fail(std::string_view message, Errc code) {
  if (!error_) error_ = Error{code, std::string(message)};
  lexer = Lexer("", options_.dialect);
}

void Reader::fail_limit(size_t limit, std::string_view what) {
  fail(errors::beyond_limit(limit, what), Errc::limit_exceeded);
}

void Reader::fail_at(const Token& token) { fail(lexer.syntax_error(token)); }

void Reader::count_token() {
  if (++tokens_ > kTokensMax) fail_limit(kTokensMax, "tokens");
}

void Reader::expect(std::string_view symbol) {
  count_token();
  if (!lexer.accept(symbol)) fail_at(lexer.peek());
}

Token Reader::expect(TokenKind kind) {
  const Token token = lexer.take();
  if (token.kind != kind || token.has_star()) fail_at(token);
  return token;
}

TermText Reader::text_of(const Token& token) {
  count_token();
  if (token.kind == TokenKind::parameter) {
    const std::string_view value = parameter(token, token.text);
    return {.literal = std::string(value), .unescaped = unescape_parameter(value)};
  }
  const std::string text =
      token.kind != TokenKind::wildcard
          ? unescape(token.text)
          : std::string(token.text.starts_with('$') ? value_of(token) : token.text);
  return {.literal = text, .unescaped = text};
}

std::string_view Reader::value_of(const Token& argument) {
  count_token();
  if (argument.text.empty()) fail_at(argument);
  if (!argument.text.starts_with('$')) return argument.text;
  return parameter(argument, argument.text.substr(1));
}

Bound Reader::take_bound() {
  const bool is_excluded = lexer.accept_bytes("(");
  Token token = lexer.take_argument();
  const bool is_negated = token.text.starts_with("-$");
  if (is_negated || token.text.starts_with("+$")) token.text.remove_prefix(1);
  const std::string_view text = value_of(token);
  if (const auto bound = parse_bound(text)) {
    return {.value = is_negated ? -bound->value : bound->value,
            .is_excluded = is_excluded || bound->is_excluded};
  }
  fail(token.text.starts_with('$') ? errors::invalid_value(text, token.text)
                                   : lexer.syntax_error(token));
  return {};
}

std::string_view Reader::parameter(const Token& token, std::string_view name) {
  if (options_.dialect == 1) fail(errors::syntax(token.begin, name));
  const auto found = options_.params.find(name);
  if (found == options_.params.end()) {
    fail(errors::no_such_parameter(name));
    return "";
  }
  count_bytes(found->second.size());
  return error_ ? "" : std::string_view(found->second);
}

void Reader::count_bytes(size_t more) {
  bytes_ += more;
  if (bytes_ > kQueryBytesMax) fail_limit(kQueryBytesMax, "bytes with its parameters");
}

}  // namespace quoris::search::matching
