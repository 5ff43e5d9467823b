// Turns text into the terms of an index. Documents and queries use the same functions.
//
// All functions accept arbitrary bytes, and leave invalid UTF-8 unchanged.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "search/schema/schema.h"

struct sb_stemmer;

namespace quoris::search {

// A document's word also enters its stem if it has at least this many bytes.
inline constexpr size_t kStemmedWordBytesMin = 4;

// Maps each code point to its lower case. Accents stay.
[[nodiscard]] std::string fold_case(std::string_view text);
[[nodiscard]] std::string upper_case(std::string_view text);

// Returns the term for a word of a TEXT field: in lower case, with composed accents (NFC), and with
// one form of sigma.
[[nodiscard]] std::string fold_word(std::string_view word);
// In a Turkish index, I is the capital of a dotless i, except in foreign words. So a word with that
// letter has this second term.
[[nodiscard]] std::optional<std::string> dotless_term(const Schema& schema, std::string_view word);

// Removes and returns the next run of bytes between blanks and punctuation outside ASCII. It is
// empty only at the end.
[[nodiscard]] std::string_view take_word_piece(std::string_view& text);

// Returns false for ASCII blanks, control characters, and punctuation other than '_'.
[[nodiscard]] constexpr bool is_word_byte(char c) {
  return static_cast<unsigned char>(c) >= 0x80 || (c >= 'a' && c <= 'z') ||
         (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

// Splits a text into words. A backslash makes the next ASCII character part of the word.
class Tokenizer {
 public:
  // The caller keeps the text alive.
  explicit Tokenizer(std::string_view text) : rest_(text) {}

  Tokenizer(const Tokenizer&) = delete;
  Tokenizer& operator=(const Tokenizer&) = delete;

  // Sets the next word, folded and without escapes. Stop words are included.
  [[nodiscard]] bool next(std::string& word);

  // Returns that word before it was folded.
  [[nodiscard]] std::string_view spelling() const { return spelling_; }

 private:
  std::string_view rest_;
  std::string unescaped_;    // the bytes between two ASCII separators
  std::string_view pieces_;  // its unread part
  std::string_view spelling_;
};

// REQUIRES: the word is folded.
[[nodiscard]] bool is_stop_word(const Schema& schema, std::string_view word);

// A Snowball stemmer. It allocates at its first use.
class Stemmer {
 public:
  explicit Stemmer(Language language) : language_(language) {}

  // Returns the stem of a folded word, which may be the word itself. The next call invalidates it.
  [[nodiscard]] std::string_view stem(std::string_view word);

 private:
  struct Delete {
    void operator()(sb_stemmer* stemmer) const;
  };

  Language language_;
  std::unique_ptr<sb_stemmer, Delete> stemmer_;
};

// Splits a value at a separator, and trims the tags. With the separator 0, the value is one tag.
class TagSplitter {
 public:
  // The caller keeps the value alive.
  TagSplitter(std::string_view value, char separator) : rest_(value), separator_(separator) {}

  // Sets the next tag, which is not folded and may be empty.
  [[nodiscard]] bool next(std::string_view& tag);

 private:
  std::string_view rest_;
  char separator_;
  bool is_done_ = false;
};

}  // namespace quoris::search
