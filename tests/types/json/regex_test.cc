// The regular expressions of filters: syntax, Unicode, and their cost.
#include "types/json/path/regex.h"

#include <catch2/catch.hpp>
#include <cstddef>
#include <string>
#include <string_view>
#include <tuple>

#include "base/hash.h"

namespace quoris::types::json::regex_test {
namespace {

struct Counted final : Breather {
  void breathe() override { ++breaths; }

  size_t breaths = 0;
  Breath breath{this};
  Budget budget{breath};
};

TEST_CASE("json regex: each pattern accepts one text and rejects another", "[json]") {
  const std::tuple<std::string_view, std::string_view, std::string_view> cases[] = {
      {R"(^\w+$)", "José_٣", "a-b"},
      {R"(\W)", "a€", "Zoë"},
      {R"(^\d$)", "٣", "²"},
      {R"(\s)", "a\u00a0b", "ab"},
      {R"(\bller)", "é ller", "Müller"},
      {R"(é\B)", "éa", "é!"},
      {R"(\<é\>)", "a é", "éa"},
      {R"((?-u)^\w\b)", "aé", "é"},
      {R"(^[^\W\d]{200}|^é)", "é", "1"},
      {"(?x) a \\  b # comment\n c", "a bc", "abc"},
      {R"(\u00e9\x41\U0001F600\x{42})", "éA😀B", "eA😀B"},
      {R"(\p{Letter}\p{sc=greek}\PL)", "aλ1", "aa1"},
      {R"((?i)\p{Lu})", "é", "1"},
      {"(?i)É[α-γ]k", "éΒ\u212a", "eΒk"},
      {"(?i:a)b", "Ab", "AB"},
      {"((?i)a|b)c", "Bc", "BC"},
      {"(?i)[^a]", "b", "A"},
      {"[a-z&&[^aeiou]]", "b", "a&"},
      {"[0-9--4]", "5", "4-"},
      {"[a-c~~b-d]", "d", "b"},
      {"[[:^alpha:]x]", "é", "a"},
      {"^[]a-]+$", "]-a", "b"},
      {"(?m)^b$", "a\nb\nc", "ab"},
      {"a$", "a", "a\n"},
      {"^.(?s).$", "😀\n", "\n\n"},
      {"^(?P<n>a|){2,3}?(?<m>b*)*$", "abb", "aaaa"},
      {R"(\Q.*\E+\101[\[]{)", ".**A[{", "aA[{"}};
  for (const auto& [pattern, accepted, rejected] : cases) {
    INFO(pattern);
    Counted work;
    const Regex regex(pattern, work.budget);
    CHECK(regex.search(accepted, work.budget));
    CHECK_FALSE(regex.search(rejected, work.budget));
  }
}

TEST_CASE("json regex: a malformed or huge pattern is invalid", "[json]") {
  for (const std::string& pattern : std::initializer_list<std::string>{
           "(", ")", "[a", "*", "a{2,1}", "\\", "(a)\\1", "\\q", "(?=a)", "(?<=a)b>", "[b-a]",
           "\\p{None}", "\\x{110000}", "\\u12", "(a{999}){999}", "(){99999999999}",
           std::string(9999, '('), std::string(9999, '[')}) {
    INFO(pattern.substr(0, 20));
    Counted work;
    CHECK_FALSE(Regex(pattern, work.budget).is_valid());
  }
}

TEST_CASE("json regex: compiling and searching stop at the limit, and let others run", "[json]") {
  Counted work;
  SECTION("compiling") {
    std::string pattern;
    while (pattern.size() < 70'000) pattern += R"((?i:\PL)|)";
    CHECK_FALSE(Regex(pattern, work.budget).is_valid());
  }
  SECTION("searching") {
    std::string text;
    while (text.size() < 40'000) text += mix_bits(text.size()) % 2 == 0 ? 'a' : 'b';
    CHECK(Regex(R"(^\pL+$)", work.budget).search(text, work.budget));
    // This one fills the cache of states several times.
    CHECK(Regex("^[ab]*a[ab]{14}c", work.budget)
              .search(text + std::string(15, 'a') + "c", work.budget));
    CHECK_FALSE(Regex("a[ab]{900}c", work.budget).search(text, work.budget));
  }
  CHECK(work.budget.is_exceeded());
  CHECK(work.breath.total() < kStepsMax + kStepsMax / 100);
  CHECK(work.breaths > 500);
}

}  // namespace
}  // namespace quoris::types::json::regex_test
