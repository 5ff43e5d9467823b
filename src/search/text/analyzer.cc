#include "search/text/analyzer.h"

#include <libstemmer.h>
#include <utf8proc.h>

#include <algorithm>
#include <array>

#include "base/assert.h"
#include "base/text.h"

namespace quoris::search {
namespace {

// Longer words belong to no language, and a stemmer would keep a buffer of their size.
constexpr size_t kStemmedWordBytesMax = 256;

constexpr auto kDefaultStopWords = std::to_array<std::string_view>(
    {"a",   "an",    "and",  "are",   "as",    "at",   "be",   "but", "by",  "for",  "if",
     "in",  "into",  "is",   "it",    "no",    "not",  "of",   "on",  "or",  "such", "that",
     "the", "their", "then", "there", "these", "they", "this", "to",  "was", "will", "with"});

bool is_ascii_byte(char c) { return static_cast<unsigned char>(c) < 0x80; }

std::string_view trim_tag(std::string_view tag) {
  constexpr std::string_view kBlanks = " \t\n\v\f\r";
  tag.remove_prefix(std::min(tag.find_first_not_of(kBlanks), tag.size()));
  return tag.substr(0, tag.find_last_not_of(kBlanks) + 1);
}

char upper_ascii(char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; }

template <auto kMapByte, auto kMapCodePoint>
std::string map_case(std::string_view text) {
  std::string folded;
  folded.reserve(text.size());
  while (!text.empty()) {
    utf8proc_int32_t code = 0;
    utf8proc_ssize_t size = 0;
    if (!is_ascii_byte(text[0])) {
      size = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                              static_cast<utf8proc_ssize_t>(text.size()), &code);
    }
    if (size <= 0) {
      folded += kMapByte(text[0]);
      text.remove_prefix(1);
      continue;
    }
    std::array<utf8proc_uint8_t, 4> bytes{};
    const utf8proc_ssize_t written = utf8proc_encode_char(kMapCodePoint(code), bytes.data());
    folded.append(reinterpret_cast<const char*>(bytes.data()), static_cast<size_t>(written));
    text.remove_prefix(static_cast<size_t>(size));
  }
  return folded;
}

}  // namespace

std::string fold_case(std::string_view text) { return map_case<lower, utf8proc_tolower>(text); }

std::string upper_case(std::string_view text) {
  return map_case<upper_ascii, utf8proc_toupper>(text);
}

bool Tokenizer::next(std::string& word) {
  word.clear();
  size_t at = 0;
  for (; at < rest_.size(); ++at) {
    if (rest_[at] == '\\' && at + 1 < rest_.size()) {
      word += lower(rest_[++at]);
    } else if (is_word_byte(rest_[at])) {
      word += lower(rest_[at]);
    } else if (!word.empty()) {
      break;
    }
  }
  rest_.remove_prefix(at);
  if (!std::ranges::all_of(word, is_ascii_byte)) word = fold_case(word);
  return !word.empty();
}

bool is_stop_word(const Schema& schema, std::string_view word) {
  if (!schema.stop_words) return std::ranges::binary_search(kDefaultStopWords, word);
  return std::binary_search(schema.stop_words->begin(), schema.stop_words->end(), word);
}

void Stemmer::Delete::operator()(sb_stemmer* stemmer) const { sb_stemmer_delete(stemmer); }

std::string_view Stemmer::stem(std::string_view word) {
  if (word.empty() || word.size() > kStemmedWordBytesMax) return word;
  if (stemmer_ == nullptr) {
    stemmer_.reset(sb_stemmer_new(language_name(language_).data(), "UTF_8"));
    QUORIS_ASSERT(stemmer_ != nullptr);
  }
  const sb_symbol* bytes =
      sb_stemmer_stem(stemmer_.get(), reinterpret_cast<const sb_symbol*>(word.data()),
                      static_cast<int>(word.size()));
  if (bytes == nullptr) return word;
  const auto size = static_cast<size_t>(sb_stemmer_length(stemmer_.get()));
  return size == 0 ? word : std::string_view(reinterpret_cast<const char*>(bytes), size);
}

bool TagSplitter::next(std::string_view& tag) {
  if (is_done_) return false;
  const size_t end = separator_ != 0 ? rest_.find(separator_) : std::string_view::npos;
  tag = separator_ != 0 ? trim_tag(rest_.substr(0, end)) : rest_;
  is_done_ = end == std::string_view::npos;
  if (!is_done_) rest_.remove_prefix(end + 1);
  return true;
}

}  // namespace quoris::search
