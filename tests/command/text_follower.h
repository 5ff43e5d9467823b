// TextFollower: applies rendered commands as a follower does, which expires nothing by itself.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "command/source_commands.h"
#include "resp/reply_parser.h"
#include "store/render/command_text.h"
#include "tests/command/data_bench.h"

namespace quoris::command::testing {

inline std::vector<std::vector<std::string>> commands_in(std::string_view text) {
  resp::ReplyParser parser;
  parser.feed(text);
  std::vector<std::vector<std::string>> commands;
  while (true) {
    auto parsed = parser.next();
    if (!parsed) FAIL("the commands are malformed");
    if (!parsed->has_value()) return commands;
    commands.emplace_back();
    for (const resp::Value& word : parsed->value_or(resp::Value()).items) {
      commands.back().push_back(word.text);
    }
  }
}

class TextFollower {
 public:
  TextFollower() {
    node.is_follower = true;
    node.settings.bf_initial_size = 7;  // the text must not depend on such defaults
    node.settings.idmp.max_size = 1;
  }

  // Applies the text, and empties it.
  void apply(store::CommandText& text) {
    for (size_t i = 0; i < text.end_unit(); ++i) apply(text.unit(i));
    text.clear();
  }

  Bench node{nullptr, 99};
  size_t command_bytes_max = 0;

 private:
  static std::vector<std::string> unwrapped(const std::vector<std::string_view>& script) {
    const auto inner = translate_source_command(script).value_or(Translation()).commands.at(0);
    return {inner.begin(), inner.end()};
  }

  void apply(const store::TextUnit& unit) {
    node.db = unit.first_db;
    uint32_t unportable = 0;
    for (std::vector<std::string>& words : commands_in(unit.text)) {
      if (words[0] == "EVAL") words = unwrapped({words.begin(), words.end()});
      if (words[0] == "SELECT") node.db = static_cast<DbIndex>(std::stoi(words[1]));
      if (words[0] == "SELECT" || words[0] == "MULTI" || words[0] == "EXEC") continue;
      const std::string reply = node.run(words);
      if (reply.starts_with('-')) FAIL(Catch::Detail::stringify(words) << ": " << reply);
      const CommandSpec& row = *data_command_table().find(words[0])->spec;
      if (row.group == CommandGroup::module || row.since > "7.0.0") ++unportable;
      size_t bytes = 0;
      for (const std::string& word : words) bytes += word.size();
      command_bytes_max = std::max(command_bytes_max, bytes);
    }
    if (unportable != unit.unportable) FAIL("unportable commands are miscounted in " << unit.text);
    if (node.db != unit.last_db) FAIL("the unit ends in another database");
  }
};

}  // namespace quoris::command::testing
