// What the black-box tests of JSON can't see: forms, memory, the size of mutations, and the limits.
#include <catch2/catch.hpp>
#include <functional>
#include <string>
#include <vector>

#include "command/source_commands.h"
#include "tests/types/subject.h"
#include "types/json/commands/draft.h"
#include "types/json/errors.h"
#include "types/json/limits.h"

namespace quoris::types::json::commands_test {
namespace {

using testing::Bench;
using testing::entry_of;

// Joins items until the text has `bytes`.
std::string text_of(char bracket, size_t bytes,
                    const std::function<std::string(std::string)>& item) {
  std::string text(1, bracket);
  for (size_t i = 0; text.size() < bytes; ++i) text += item(std::to_string(i)) + ",";
  text.back() = bracket == '[' ? ']' : '}';
  return text;
}

std::string get(Bench& node, const std::string& path = ".") {
  const std::string reply = node.run({"JSON.GET", "key", path});
  return reply.starts_with('$') ? reply.substr(reply.find(' ') + 1) : reply;
}

// Runs a command as one that a Redis of this major version has forwarded.
void replay(Bench& node, const std::vector<std::string_view>& words, uint64_t major_version) {
  const auto translation = command::translate_source_command(words, true, major_version);
  const std::vector<std::string_view>& translated = translation ? translation->commands[0] : words;
  ByteChain out;
  resp::ReplyWriter reply(out, resp::Protocol::resp2);
  store::Writer writer(node.store, node.db, node.stats, node.rng, node.now_ms, {});
  command::DataContext context({.writer = writer,
                                .reply = reply,
                                .rng = node.rng,
                                .settings = node.settings,
                                .is_replayed = true},
                               translated);
  command::testing::data_command_table().find(words[0])->spec->handler(context);
  CHECK(reply.errors() == 0);
}

TEST_CASE("json commands: a large document is compact, and logs one number in a few bytes",
          "[json]") {
  constexpr size_t kBytes = 200'000;
  const auto record = [](const std::string& n) {
    return R"({"id":)" + n + R"(,"name":"user )" + n + R"(","price":)" + n +
           R"(.25,"tags":["a","b"]})";
  };
  const std::pair<std::string, std::string> cases[] = {
      {text_of('[', kBytes, record), "$[2000].id"},
      {text_of('[', kBytes, [](const std::string& n) { return n.substr(n.size() - 1); }),
       "$[90000]"},
      {text_of('{', kBytes, [](const std::string& n) { return "\"k" + n + "\":" + n; }),
       "$.k9000"}};
  for (const auto& [text, path] : cases) {
    INFO(path);
    testing::Log log;
    Bench node(&log);
    REQUIRE(node.run({"JSON.SET", "key", "$", text}) == "+OK");
    CHECK(entry_of(node)->memory() < text.size() * 11 / 10);
    CHECK((get(node) == text));
    log.mutations.clear();
    CHECK(node.run({"JSON.NUMINCRBY", "key", path, "0.5"}).ends_with("0.5]"));
    REQUIRE(log.mutations.size() == 1);
    CHECK(log.mutations[0].value.size() < 20);
  }
}

TEST_CASE("json commands: form and hash follow the content, and the TTL stays", "[json]") {
  Bench grown;
  Bench direct;
  const std::string text = "\"" + std::string(kSmallBytesMax, 'x') + "\"";
  grown("JSON.SET key $ [1]");
  grown("EXPIRE key 100");
  grown.run({"JSON.ARRAPPEND", "key", "$", text});
  direct.run({"JSON.SET", "key", "$", "[1," + text + "]"});
  CHECK(entry_of(grown)->is_large());
  CHECK(grown("TTL key") == ":100");
  direct("EXPIRE key 100");
  CHECK(testing::hashes_of(grown) == testing::hashes_of(direct));
  grown("JSON.ARRPOP key");
  direct("JSON.SET key $ [1]");
  CHECK_FALSE(entry_of(grown)->is_large());
  CHECK(grown("TTL key") == ":100");
  CHECK(testing::hashes_of(grown) == testing::hashes_of(direct));
}

// Data format 7 stores these bytes. They must open for ever.
TEST_CASE("json commands: the packed form and the records keep their bytes", "[json]") {
  using namespace std::string_literals;
  const std::string block =
      "\xE8\x1C\x41k\xE4\x18\x05\xC1\x2C\x01\xC8\x01\xD1\xF1\x01"
      "\xD7\x9C\x75\x00\x88\x3C\xE4\x37\x7E\xD8\xD9\xDA\x42xy"s;
  testing::Log log;
  Bench node(&log);
  node(R"(JSON.SET key $ '{"k":[5,300,-2,-1.5,1e300,null,false,true,"xy"]}')");
  CHECK(entry_of(node)->block() == block);
  node.run({"JSON.SET", "key", "$.long", "\"" + std::string(kSmallBytesMax, 'x') + "\""});
  const auto record_of = [&](std::string_view command) {
    node(command);
    return std::string(log.mutations.back().value);
  };
  CHECK(record_of("JSON.SET key $.k[1] 7") == "\1\2\0\1\0\0\1\7"s);
  CHECK(record_of("JSON.DEL key $.k[2:5]") == "\2\1\0\2\3\0"s);
  CHECK(record_of("JSON.SET key $.n 1") == "\3\0\2\0\3\x41n\1"s);
  CHECK(record_of(R"(JSON.STRAPPEND key $.long '"z"')") == "\4\1\1\x80\x20\0\1z"s);
}

TEST_CASE("json commands: repeated and nested matches see the earlier edits", "[json]") {
  Bench node;
  node(R"(JSON.SET key $ '{"a":[0,{"a":[1]}],"n":[1]}')");
  CHECK(node("JSON.NUMINCRBY key $.n[0,0,0] 2") == "$7 [3,5,7]");
  CHECK(node("JSON.ARRINSERT key $..a 0 9") == "*2 :3 :2");
  CHECK(get(node) == R"({"a":[9,0,{"a":[9,1]}],"n":[7]})");
  CHECK(node("JSON.DEL key $..[0,1]") == ":5");
  CHECK(get(node) == R"({"a":[{"a":[]}],"n":[]})");
}

TEST_CASE("json commands: JSON.MSET needs no copy for paths that lie apart", "[json]") {
  Bench node;
  node(R"(JSON.SET key $ '{"a":[1,2],"b":{"c":3}}')");
  Breath breath;
  Draft draft(entry_of(node), Budget(breath));
  using Indexes = std::vector<uint32_t>;
  draft.replace(Indexes{0, 1}, "\7");
  CHECK(draft.is_untouched(Indexes{0, 0}));
  CHECK(draft.is_untouched(Indexes{1}));
  for (const Indexes& near : {Indexes{}, Indexes{0}, Indexes{0, 1}, Indexes{0, 1, 5}}) {
    CHECK_FALSE(draft.is_untouched(near));
  }
  node("JSON.MSET key $.a[1] 7 key $.b.d 4 key $.b.d 5 key $.a 8 key $.a[0] 9 key $.b.c 6");
  CHECK(get(node) == R"({"a":8,"b":{"c":6,"d":4}})");
}

TEST_CASE("json commands: a path error names its position", "[json]") {
  Bench node;
  CHECK(get(node, "$.a[1") ==
        R"(-ERR Error occurred on position 6, "$.a[1 <<<<---- ", expected `]`)");
  for (const auto& [path, position] :
       std::initializer_list<std::pair<std::string, int>>{{"", 1},
                                                          {"$.", 3},
                                                          {"$...a", 4},
                                                          {"a b", 3},
                                                          {"$[::0]", 5},
                                                          {"$['a", 5},
                                                          {"$[1,'a']", 5},
                                                          {"$[?(@>)]", 7},
                                                          {"$[?(@=~'(')]", 8},
                                                          {"$[?" + std::string(99, '('), 36}}) {
    CHECK_THAT(get(node, path), Catch::StartsWith("-ERR Error occurred on position " +
                                                  std::to_string(position) + ","));
  }
}

TEST_CASE("json commands: a command beyond a limit is refused and changes nothing", "[json]") {
  const auto refusal = [](const char* error) { return "-" + std::string(error); };
  Bench node;
  const std::string deep = std::string(kDepthMax, '[') + "0" + std::string(kDepthMax, ']');
  node.run({"JSON.SET", "key", "$", deep});
  CHECK(node("JSON.ARRAPPEND key $..* []") == refusal(errors::kTooDeep));
  CHECK(node("JSON.DEL key $..*..*..*..*..*") == refusal(errors::kTooManySteps));
  CHECK(get(node) == deep);

  const std::string zeros = text_of('[', 2000, [](const std::string&) { return "0"; });
  const std::string text = "\"" + std::string(size_t{1} << 20, 'x') + "\"";
  node.run({"JSON.SET", "key", "$", zeros});
  CHECK(node.run({"JSON.SET", "key", "$[:64]", text}) == refusal(errors::kTooLarge));
  CHECK(get(node) == zeros);
  node.run({"JSON.SET", "key", "$[0]", text});
  CHECK(get(node, "$" + zeros) == refusal(errors::kReplyTooLarge));
  node.run({"JSON.SET", "key", "$[0]", text_of('[', 5000, [](const std::string&) { return "0"; })});
  CHECK(get(node, "$" + zeros + "[*]") == refusal(errors::kTooManyMatches));
}

TEST_CASE("json commands: scans and searches that would take seconds are refused", "[json]") {
  const std::string refusal = "-" + std::string(errors::kTooManySteps);
  const auto zeros = [](size_t count) {
    return text_of('[', 2 * count, [](const std::string&) { return "0"; });
  };
  Bench node;
  node.run({"JSON.SET", "key", "$", "[[" + zeros(4000) + "]]"});
  CHECK((node.run({"JSON.ARRLEN", "key", "$" + zeros(300) + zeros(300)}) == refusal));

  std::string text;
  while (text.size() < 20'000) text += node.rng.below(2) == 0 ? 'a' : 'b';
  node.run({"JSON.SET", "key", "$", "[\"" + text + "\"]"});
  CHECK(get(node, "$[?(@=~'a[ab]{900}c')]") == refusal);
  CHECK(get(node, "$[?(@=~'a[ab]{90}c')]") == "[]");
}

TEST_CASE("json commands: a forwarded command has the effect that it had at its source", "[json]") {
  Bench node;
  node("JSON.SET key $ [9223372036854775807,1]");
  replay(node, {"JSON.NUMINCRBY", "key", "$[0]", "1"}, 7);
  replay(node, {"JSON.DEL", "key", "$[1]"}, 8);
  CHECK(get(node) == "[-9223372036854775808]");
  replay(node, {"JSON.DEL", "key", "$[0]"}, 7);
  CHECK(get(node) == "[]");
  node("JSON.ARRAPPEND key $ 1 2");
  node.run({"JSON.DEL", "key", "$[*]", std::string(command::kRemovesEmptyJson)});
  CHECK(get(node) == "[]");
  node("JSON.ARRAPPEND key $ 1 2");
  replay(node, {"JSON.FORGET", "key", "$[*]"}, 8);
  CHECK(node("EXISTS key") == ":0");
}

}  // namespace
}  // namespace quoris::types::json::commands_test
