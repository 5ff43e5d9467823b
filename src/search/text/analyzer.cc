#include "search/text/analyzer.h"

#include <libstemmer.h>
#include <utf8proc.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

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

struct CodePoint {
  utf8proc_int32_t code = -1;  // negative for ASCII, and for a byte of invalid UTF-8
  size_t bytes = 1;
};

CodePoint first_code_point(std::string_view text) {
  if (is_ascii_byte(text[0])) return {};
  utf8proc_int32_t code = 0;
  const utf8proc_ssize_t size = utf8proc_iterate(
      reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text), &code);
  return size <= 0 ? CodePoint() : CodePoint{.code = code, .bytes = static_cast<size_t>(size)};
}

bool separates_words(CodePoint point) {
  constexpr utf8proc_int32_t kZeroWidthSpace = 0x200B;
  constexpr utf8proc_int32_t kByteOrderMark = 0xFEFF;
  if (point.code < 0) return false;
  const utf8proc_category_t category = utf8proc_category(point.code);
  return (category >= UTF8PROC_CATEGORY_PC && category <= UTF8PROC_CATEGORY_PO) ||
         (category >= UTF8PROC_CATEGORY_ZS && category <= UTF8PROC_CATEGORY_CC) ||
         point.code == kZeroWidthSpace || point.code == kByteOrderMark;
}

std::string compose_accents(std::string word) {
  // utf8proc sorts a run of accents in quadratic time.
  constexpr size_t kComposedWordBytesMax = 512;
  // NFC keeps all code points below U+0300, and the Cyrillic ones up to U+047F.
  const auto may_change = [](unsigned char c) { return c >= 0xCC && c != 0xD0 && c != 0xD1; };
  if (word.size() > kComposedWordBytesMax || std::ranges::none_of(word, may_change)) return word;
  std::vector<utf8proc_int32_t> codes(2 * word.size());
  const auto options = static_cast<utf8proc_option_t>(UTF8PROC_STABLE | UTF8PROC_COMPOSE);
  const utf8proc_ssize_t count =
      utf8proc_decompose(reinterpret_cast<const utf8proc_uint8_t*>(word.data()), std::ssize(word),
                         codes.data(), std::ssize(codes), options);
  if (count < 0 || count >= std::ssize(codes)) return word;
  const utf8proc_ssize_t size = utf8proc_reencode(codes.data(), count, options);
  if (size > 0) word.assign(reinterpret_cast<const char*>(codes.data()), static_cast<size_t>(size));
  return word;
}

utf8proc_int32_t fold_letter(utf8proc_int32_t code) {
  constexpr utf8proc_int32_t kFinalSigma = 0x3C2;
  constexpr utf8proc_int32_t kSigma = 0x3C3;
  return code == kFinalSigma ? kSigma : utf8proc_tolower(code);
}

char upper_ascii(char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; }

template <auto kMapByte, auto kMapCodePoint>
std::string map_case(std::string_view text) {
  std::string folded;
  folded.reserve(text.size());
  while (!text.empty()) {
    const auto [code, size] = first_code_point(text);
    if (code < 0) {
      folded += kMapByte(text[0]);
      text.remove_prefix(1);
      continue;
    }
    std::array<utf8proc_uint8_t, 4> bytes{};
    const utf8proc_ssize_t written = utf8proc_encode_char(kMapCodePoint(code), bytes.data());
    folded.append(reinterpret_cast<const char*>(bytes.data()), static_cast<size_t>(written));
    text.remove_prefix(size);
  }
  return folded;
}

}  // namespace

std::string fold_case(std::string_view text) { return map_case<lower, utf8proc_tolower>(text); }

std::string upper_case(std::string_view text) {
  return map_case<upper_ascii, utf8proc_toupper>(text);
}

// Some letters have a composed form in only one of their cases.
std::string fold_word(std::string_view word) {
  std::string folded = map_case<lower, fold_letter>(compose_accents(std::string(word)));
  if (folded == word) return folded;
  return compose_accents(std::move(folded));
}

std::optional<std::string> dotless_term(const Schema& schema, std::string_view word) {
  if (schema.language != Language::turkish || word.size() > kStemmedWordBytesMax) return {};
  std::string text = compose_accents(std::string(word));
  size_t at = text.find('I');
  if (at == std::string::npos) return {};
  for (; at != std::string::npos; at = text.find('I', at)) text.replace(at, 1, "\u0131");
  return fold_word(text);
}

std::string_view take_word_piece(std::string_view& text) {
  size_t end = 0;
  while (end < text.size()) {
    const CodePoint point = first_code_point(text.substr(end));
    if (!separates_words(point)) {
      end += point.bytes;
    } else if (end == 0) {
      text.remove_prefix(point.bytes);
    } else {
      break;
    }
  }
  return std::exchange(text, text.substr(end)).substr(0, end);
}

bool Tokenizer::next(std::string& word) {
  while ((spelling_ = take_word_piece(pieces_)).empty()) {
    unescaped_.clear();
    size_t at = 0;
    for (; at < rest_.size(); ++at) {
      if (rest_[at] == '\\' && at + 1 < rest_.size()) {
        unescaped_ += rest_[++at];
      } else if (is_word_byte(rest_[at])) {
        unescaped_ += rest_[at];
      } else if (!unescaped_.empty()) {
        break;
      }
    }
    rest_.remove_prefix(at);
    if (std::ranges::all_of(unescaped_, is_ascii_byte)) {
      spelling_ = unescaped_;
      word = unescaped_;
      for (char& c : word) c = lower(c);
      return !word.empty();
    }
    pieces_ = unescaped_;
  }
  word = fold_word(spelling_);
  return true;
}

bool is_stop_word(const Schema& schema, std::string_view word) {
  if (!schema.stop_words) return std::ranges::binary_search(kDefaultStopWords, word);
  return std::binary_search(schema.stop_terms.begin(), schema.stop_terms.end(), word);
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
