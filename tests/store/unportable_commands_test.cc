#include "store/journal/unportable_commands.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "store/journal/command_scanner.h"

namespace quoris::store {

TEST_CASE("command scanner: it skips values, wherever the bytes are cut", "[journal]") {
  const std::string_view text =
      "x*\r\n*2\r\n$4\r\nECHO\r\n$12\r\n*1\r\n$4\r\nQUIT\r\n*1\r\n$4\r\nEXEC\r\n";
  for (size_t cut = 0; cut < text.size(); ++cut) {
    CommandScanner scanner;
    std::string names;
    for (std::string_view part : {text.substr(0, cut), text.substr(cut)}) {
      while (!part.empty()) {
        if (scanner.next(part) == CommandScanner::Found::command) names += scanner.name();
      }
    }
    CHECK(names == "ECHOEXEC");
  }
}

TEST_CASE("unportable commands: only a later full sync makes up for one", "[journal]") {
  UnportableCommands known;
  known.add_commands("*1\r\n$5\r\nMULTI\r\n*1\r\n$6\r\nBF.ADD\r\n", 100);
  known.add_full_sync("before:1", 100);
  known.add_full_sync("after:1", 131);
  CHECK(known.sent_to("before:1") == std::vector<std::string>{"BF.ADD"});
  CHECK(known.sent_to("unknown:1").size() == 1);
  CHECK(known.sent_to("after:1").empty());
  known.add_commands("*1\r\n$6\r\nBF.ADD\r\n", 200);
  CHECK(known.sent_to("after:1").size() == 1);
}

TEST_CASE("unportable commands: a count without names stands for every family", "[journal]") {
  CHECK(UnportableCommands::decode("", {}).commands.empty());
  CHECK(UnportableCommands::decode("", {.header = {.unportable = 1}}).commands.size() == 3);
}

}  // namespace quoris::store
