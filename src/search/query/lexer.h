// Lexer: splits a query string into tokens. Punctuation without a meaning only separates words.
//
// It is cheap to copy, which is how the parser looks further ahead.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quoris::search::matching {

enum class TokenKind : uint8_t {
  end,
  word,
  parameter,  // $name
  quoted,     // "text", and in dialect 2 also 'text'
  wildcard,   // w'text', in dialect 2
  field,      // @name
  symbol,     // one of ( ) { } [ ] | - ~ % * : ; => or a quote that is not closed
};

struct Token {
  TokenKind kind = TokenKind::end;
  std::string_view text{};  // with escapes, but without quotes, stars, `@` and `$`
  bool has_star_before = false;
  bool has_star_after = false;
  bool has_plus_sign = false;  // before a digit, in dialect 2
  size_t begin = 0;
  size_t end = 0;

  [[nodiscard]] bool is(std::string_view symbol) const {
    return kind == TokenKind::symbol && text == symbol;
  }

  [[nodiscard]] bool has_star() const { return has_star_before || has_star_after; }

  [[nodiscard]] bool is_bare_word() const { return kind == TokenKind::word && !has_star(); }
};

class Lexer {
 public:
  // The caller keeps the text alive.
  Lexer(std::string_view text, int dialect) : text_(text), dialect_(dialect) {}

  [[nodiscard]] Token peek();
  Token take();
  // Takes the next token if it is this symbol.
  bool accept(std::string_view symbol);

  // Takes these bytes if only blanks come before them.
  bool accept_bytes(std::string_view bytes);
  // Takes a number, a name or a parameter as one word, whatever signs and dots it has.
  [[nodiscard]] Token take_argument();

  // Returns the error for a token that was just peeked or taken.
  [[nodiscard]] std::string syntax_error(const Token& token) const;

 private:
  [[nodiscard]] char byte(size_t at) const { return at < text_.size() ? text_[at] : '\0'; }

  [[nodiscard]] Token span(TokenKind kind, size_t begin, size_t end) const;
  [[nodiscard]] Token scan() const;
  [[nodiscard]] std::optional<Token> scan_term(size_t at) const;
  [[nodiscard]] std::optional<Token> scan_name(TokenKind kind, size_t at) const;
  [[nodiscard]] std::optional<Token> scan_quoted(TokenKind kind, size_t at) const;
  [[nodiscard]] size_t word_end(size_t at) const;
  [[nodiscard]] size_t number_end(size_t at) const;
  void skip_blanks();
  void pass(const Token& token);

  std::string_view text_;
  int dialect_;
  size_t at_ = 0;
  std::optional<Token> next_;
  size_t last_begin_ = 0;
  std::string_view last_word_;
};

[[nodiscard]] std::string unescape(std::string_view text);
// Keeps a backslash before a letter or a digit, as in a Windows path.
[[nodiscard]] std::string unescape_parameter(std::string_view value);

}  // namespace quoris::search::matching
