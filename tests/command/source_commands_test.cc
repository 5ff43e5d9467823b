#include "command/source_commands.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <string>

namespace quoris::command::source_commands_test {
namespace {

// Returns the translated commands, each ended by a semicolon; "!" marks that something is left out.
std::string translated(std::string_view line, bool keeps_producers = true) {
  std::vector<std::string_view> words;
  while (!line.empty()) {
    words.push_back(line.substr(0, line.find(' ')));
    line.remove_prefix(std::min(line.size(), words.back().size() + 1));
  }
  const auto translation = translate_source_command(words, keeps_producers);
  if (!translation) return "unchanged";
  std::string text = translation->left_out.empty() ? "" : "!";
  for (const auto& command : translation->commands) {
    for (const std::string_view word : command) text.append(word).push_back(' ');
    text.back() = ';';
  }
  return text;
}

TEST_CASE("source commands: an exact trim loses its LIMIT", "[command]") {
  CHECK(translated("XADD s MAXLEN = 5 LIMIT 9 1-1 LIMIT 2") == "XADD s MAXLEN = 5 1-1 LIMIT 2;");
  CHECK(translated("XTRIM s limit 9 DELREF MINID = 5-0") == "XTRIM s DELREF MINID = 5-0;");
  CHECK(translated("XTRIM s MAXLEN ~ 5 LIMIT 9") == "unchanged");
  CHECK(translated("XADD s 1-1 LIMIT 2 IDMP p") == "unchanged");
}

TEST_CASE("source commands: an older cluster loses IDMP, and a duplicate adds nothing",
          "[command]") {
  CHECK(translated("XADD s IDMP ~ * NOMKSTREAM 1-1 f v", false) == "!XADD s NOMKSTREAM 1-1 f v;");
  CHECK(translated("XADD s MAXLEN = 2 LIMIT 1 IDMPAUTO p 1-1 f v", false) ==
        "!XADD s MAXLEN = 2 1-1 f v;");
  CHECK(translated("XADD s IDMP p i MAXLEN 0 * f v", false).empty());
  CHECK(translated("XCFGSET s IDMP-MAXSIZE 5", false) == "!");
}

TEST_CASE("source commands: XADD keeps IDMP", "[command]") {
  CHECK(translated("XADD s IDMP p i * f v") == "unchanged");
  CHECK(translated("XADD s IDMPAUTO ~ MAXLEN = 2 LIMIT 1 1-1 f v") ==
        "XADD s IDMPAUTO ~ MAXLEN = 2 1-1 f v;");
}

TEST_CASE("source commands: MSETEX becomes one SET for each key", "[command]") {
  CHECK(translated("MSETEX 2 a 1 NX 2 nx PXAT 7") == "SET a 1 PXAT 7;SET NX 2 PXAT 7;");
  CHECK(translated("MSETEX 1 a 1 KEEPTTL XX") == "SET a 1 KEEPTTL;");
}

TEST_CASE("source commands: PFCOUNT is dropped, and is no skipped data", "[command]") {
  CHECK(translated("pfcount visitors").empty());
}

TEST_CASE("source commands: malformed ones are left to their handlers", "[command]") {
  for (const std::string_view line :
       {"XADD", "XADD s", "XADD s IDMP p", "XTRIM s LIMIT", "MSETEX 2 a 1 b", "MSETEX 0 a 1",
        "MSETEX -1 a 1", "MSETEX 1 a 1 EX", "MSETEX 9223372036854775808 a 1"}) {
    CHECK(translated(line) == "unchanged");
  }
}

}  // namespace
}  // namespace quoris::command::source_commands_test
