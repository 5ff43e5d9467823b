#include "search/text/analyzer.h"

#include <catch2/catch.hpp>

namespace quoris::search {

TEST_CASE("analyzer: words end at blanks and punctuation, unless those are escaped", "[search]") {
  const auto words_of = [](std::string_view text) {
    std::string all;
    std::string word;
    for (Tokenizer words(text); words.next(word);) all.append(word).append("|");
    return all;
  };
  CHECK(words_of("  Well-known\r\nsnake_case, 2.5!") == "well|known|snake_case|2|5|");
  CHECK(words_of(R"(e\-mail new\ york a\\b end\)") == R"(e-mail|new york|a\b|end|)");
  CHECK(words_of("ÜBER Straße МИР") == "über|straße|мир|");
  CHECK(words_of("X\xFFY \xC3") == "x\xFFy|\xC3|");
  CHECK(words_of("«Oui» — l’été\u00A0x\\—y…") == "oui|l|été|x|y|");
  CHECK(words_of("CAFE\u0301 ΟΔΟΣ οδος") == "caf\u00E9|οδοσ|οδοσ|");
  CHECK(words_of("?!").empty());
}

TEST_CASE("analyzer: tags are trimmed only if they are split", "[search]") {
  const auto tags_of = [](std::string_view value, char separator) {
    std::string all;
    std::string_view tag;
    for (TagSplitter tags(value, separator); tags.next(tag);) all.append(tag).append("|");
    return all;
  };
  CHECK(tags_of(" Red ,dark blue, ,", ',') == "Red|dark blue|||");
  CHECK(tags_of(" a,b ", 0) == " a,b |");
}

TEST_CASE("analyzer: each language has a stemmer, which accepts any bytes", "[search]") {
  CHECK(Stemmer(Language::english).stem("running") == "run");
  CHECK(Stemmer(Language::german).stem("häuser") == "haus");
  for (size_t i = 0; i < kLanguageCount; ++i) {
    CHECK_FALSE(Stemmer(static_cast<Language>(i)).stem("\x80word\xF0").empty());
  }
}

}  // namespace quoris::search
