// Reader: a lexer with the query's parameters and its first error.
//
// After an error the text seems to have ended, so the parser unwinds without further checks.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "search/query/lexer.h"
#include "search/query/parser.h"

namespace quoris::search::matching {

// One end of a numeric range.
struct Bound {
  double value = 0;
  bool is_excluded = false;
};

[[nodiscard]] std::optional<Bound> parse_bound(std::string_view text);

// The text of a term. A parameter matches both as it is, and without its escapes.
struct TermText {
  std::string literal{};
  std::string unescaped{};

  void append(const TermText& more) {
    literal += more.literal;
    unescaped += more.unescaped;
  }
};

class Reader {
 public:
  // The caller keeps both alive.
  Reader(std::string_view text, const QueryOptions& options);

  [[nodiscard]] const std::optional<Error>& error() const { return error_; }

  void fail(std::string_view message, Errc code = Errc::invalid_argument);
  void fail_limit(size_t limit, std::string_view what);
  void fail_at(const Token& token);

  // Bounds the work on what makes no node, such as stop words, parentheses and attributes.
  void count_token();

  void expect(std::string_view symbol);
  [[nodiscard]] Token expect(TokenKind kind);

  // Returns a token's text without escapes, or a parameter's value. A wildcard keeps its escapes.
  [[nodiscard]] TermText text_of(const Token& token);
  // Returns the argument itself, or its value if it names a parameter.
  [[nodiscard]] std::string_view value_of(const Token& argument);
  [[nodiscard]] Bound take_bound();

  // The bytes of the text, and of each use of a parameter.
  [[nodiscard]] size_t bytes() const { return bytes_; }

  Lexer lexer;

 private:
  [[nodiscard]] std::string_view parameter(const Token& token, std::string_view name);
  void count_bytes(size_t more);

  const QueryOptions& options_;
  size_t bytes_ = 0;
  size_t tokens_ = 0;
  std::optional<Error> error_;
};

}  // namespace quoris::search::matching
