#include "search/query/lexer.h"

#include <algorithm>

#include "search/query/errors.h"
#include "search/text/analyzer.h"

namespace quoris::search::matching {
namespace {

constexpr std::string_view kSymbols = "(){}[]|-~%*:;\"";
constexpr std::string_view kArgumentEnds = "(){}[]|;,=";

bool is_blank(char c) { return static_cast<unsigned char>(c) <= ' '; }

bool is_one_of(std::string_view bytes, char c) { return bytes.find(c) != std::string_view::npos; }

template <class IsEscapable>
std::string without_escapes(std::string_view text, const IsEscapable& is_escapable) {
  std::string plain;
  plain.reserve(text.size());
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '\\' && at + 1 < text.size() && is_escapable(text[at + 1])) ++at;
    plain += text[at];
  }
  return plain;
}

}  // namespace

Token Lexer::peek() {
  if (!next_) next_ = scan();
  return *next_;
}

Token Lexer::take() {
  const Token token = peek();
  pass(token);
  return token;
}

bool Lexer::accept(std::string_view symbol) {
  if (!peek().is(symbol)) return false;
  take();
  return true;
}

bool Lexer::accept_bytes(std::string_view bytes) {
  skip_blanks();
  if (!text_.substr(at_).starts_with(bytes)) return false;
  pass(span(TokenKind::symbol, at_, at_ + bytes.size()));
  return true;
}

Token Lexer::take_argument() {
  skip_blanks();
  size_t end = at_;
  while (!is_blank(byte(end)) && !is_one_of(kArgumentEnds, byte(end))) ++end;
  const Token token = span(TokenKind::word, at_, end);
  pass(token);
  return token;
}

std::string Lexer::syntax_error(const Token& token) const {
  const bool has_word = token.kind != TokenKind::symbol && !token.text.empty();
  return errors::syntax(token.kind == TokenKind::end ? last_begin_ : token.begin,
                        has_word ? token.text : last_word_);
}

Token Lexer::span(TokenKind kind, size_t begin, size_t end) const {
  return {.kind = kind, .text = text_.substr(begin, end - begin), .begin = begin, .end = end};
}

Token Lexer::scan() const {
  for (size_t at = at_; at < text_.size(); ++at) {
    const char c = text_[at];
    if (is_blank(c)) continue;
    if (auto term = scan_term(c == '*' ? at + 1 : at)) {
      term->begin = at;
      term->has_star_before = c == '*';
      term->has_plus_sign =
          dialect_ > 1 && at > at_ && text_[at - 1] == '+' && c >= '0' && c <= '9';
      term->has_star_after = byte(term->end) == '*';
      if (term->has_star_after) ++term->end;
      return *term;
    }
    if (c == '@') {
      if (const auto field = scan_name(TokenKind::field, at)) return *field;
    }
    if (c == '=' && byte(at + 1) == '>') return span(TokenKind::symbol, at, at + 2);
    if (is_one_of(kSymbols, c)) return span(TokenKind::symbol, at, at + 1);
  }
  return span(TokenKind::end, text_.size(), text_.size());
}

std::optional<Token> Lexer::scan_term(size_t at) const {
  const char c = byte(at);
  if (c == '$') return scan_name(TokenKind::parameter, at);
  if (c == '"') return scan_quoted(TokenKind::quoted, at);
  // An apostrophe after a letter opens no quote.
  if (dialect_ > 1 && c == '\'' && (at == 0 || !is_word_byte(text_[at - 1]))) {
    return scan_quoted(TokenKind::quoted, at);
  }
  if (dialect_ > 1 && c == 'w' && byte(at + 1) == '\'') {
    if (auto wildcard = scan_quoted(TokenKind::wildcard, at + 1)) return wildcard;
  }
  const size_t end = std::max(word_end(at), number_end(at));
  if (end == at) return std::nullopt;
  return span(TokenKind::word, at, end);
}

std::optional<Token> Lexer::scan_name(TokenKind kind, size_t at) const {
  Token token = span(kind, at + 1, word_end(at + 1));
  if (token.text.empty()) return std::nullopt;
  token.begin = at;
  return token;
}

std::optional<Token> Lexer::scan_quoted(TokenKind kind, size_t at) const {
  for (size_t end = at + 1; end < text_.size(); ++end) {
    if (text_[end] == text_[at]) {
      Token token = span(kind, at + 1, end);
      ++token.end;
      return token;
    }
    if (text_[end] == '\\') ++end;
  }
  return std::nullopt;
}

size_t Lexer::word_end(size_t at) const {
  for (;; ++at) {
    if (byte(at) == '\\' && at + 1 < text_.size()) {
      ++at;
    } else if (!is_word_byte(byte(at))) {
      return at;
    }
  }
}

// A number such as -1.5 is one word, so its sign is no negation.
size_t Lexer::number_end(size_t at) const {
  const auto digits_end = [&](size_t from) {
    while (byte(from) >= '0' && byte(from) <= '9') ++from;
    return from;
  };
  const size_t first = byte(at) == '-' ? at + 1 : at;
  const size_t end = digits_end(first);
  if (end == first) return at;
  return byte(end) == '.' && digits_end(end + 1) > end + 1 ? digits_end(end + 1) : end;
}

void Lexer::skip_blanks() {
  while (at_ < text_.size() && (is_blank(text_[at_]) || text_[at_] == ',')) ++at_;
}

void Lexer::pass(const Token& token) {
  at_ = token.end;
  next_.reset();
  if (token.text.empty()) return;
  last_begin_ = token.begin;
  if (token.kind != TokenKind::symbol) last_word_ = token.text;
}

std::string unescape(std::string_view text) {
  return without_escapes(text, [](char) { return true; });
}

std::string unescape_parameter(std::string_view value) {
  return without_escapes(value, [](char c) { return !is_word_byte(c) || c == '_'; });
}

}  // namespace quoris::search::matching
