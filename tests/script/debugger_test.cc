#include "script/debugger.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "script/engine.h"
#include "tests/script/echo_host.h"

namespace quoris::script {
namespace {

// Says the lines of a list, then nothing more.
class ListedConsole final : public DebugConsole {
 public:
  void show(std::span<const std::string> lines) override {
    for (const std::string& line : lines) shown += line + '\n';
  }

  Result<Words, std::string> next_command() override {
    if (next == commands.size()) return last_words;
    const std::string& line = commands[next++];
    if (line.starts_with("e ")) return Words{"e", line.substr(2)};  // as redis-cli sends it
    return *split_arguments(line);
  }

  bool is_overdue() override { return overdue; }

  std::vector<std::string> commands;
  size_t next = 0;
  std::string last_words;
  bool overdue = false;
  std::string shown;
};

struct DebugWorld {
  // What is shown, and the reply.
  std::string run(std::string_view body, std::vector<std::string> commands = {}) {
    console.commands = std::move(commands);
    console.next = 0;
    console.shown.clear();
    Debugger debugger(console, body);
    const auto script = engine.load(body, false);
    REQUIRE(script);
    const std::vector<std::string_view> keys = {"k"};
    ByteChain bytes;
    resp::ReplyWriter reply(bytes, resp::Protocol::resp2);
    engine.run(**script, {.keys = keys, .arguments = {}, .debugger = &debugger}, host, reply);
    debugger.end();
    bytes.copy_to(console.shown);
    return std::exchange(console.shown, {});
  }

  // What a command shows where the script begins.
  std::string ask(std::string_view body, const std::string& command) {
    const std::string all = run(body, {command});
    const std::string first = run(body);
    const size_t begin = first.find("<endsession>");
    REQUIRE(all.starts_with(first.substr(0, begin)));
    return all.substr(begin, all.find("<endsession>") - begin);
  }

  Engine engine{"7.0.15"};
  EchoHost host;
  ListedConsole console;
};

constexpr std::string_view kThreeLines = "local a = 1\nlocal b = a + 1\nreturn b";

}  // namespace

TEST_CASE("script debugger: each step stops at the next line", "[script]") {
  DebugWorld world;
  CHECK(world.run(kThreeLines, {"step", "n", "S"}) ==
        "* Stopped at 1, stop reason = step over\n-> 1   local a = 1\n"
        "* Stopped at 2, stop reason = step over\n-> 2   local b = a + 1\n"
        "* Stopped at 3, stop reason = step over\n-> 3   return b\n<endsession>\n:2\r\n");
}

TEST_CASE("script debugger: breakpoints stop a script that goes on", "[script]") {
  DebugWorld world;
  const std::string shown = world.run(kThreeLines, {"b 3", "b", "c"});
  CHECK(shown.find("   2   local b = a + 1\n  #3   return b\n1 breakpoints set:\n  #3   return b\n"
                   "* Stopped at 3, stop reason = break point\n->#3   return b\n<end") !=
        std::string::npos);
  CHECK(world.ask(kThreeLines, "b 4") == "Wrong line number.\n");
  CHECK(world.ask(kThreeLines, "b -9223372036854775808") ==
        "No breakpoint in the specified line.\n");
  CHECK(world.ask(kThreeLines, "b x") == "Invalid argument:'x'\n");
  std::string all = "b";
  for (int line = 1; line <= 65; ++line) all += fmt::format(" {}", line);
  CHECK(
      world.ask(std::string(70, '\n') + "return 1", all).ends_with("Too many breakpoints set.\n"));
}

TEST_CASE("script debugger: the script can ask for a stop, and show values", "[script]") {
  DebugWorld world;
  const std::string shown = world.run(
      "redis.debug('a', 1, {1, {b = 2}})\nif redis.breakpoint() then\n  return 5\nend", {"c"});
  CHECK(shown.find("<debug> line 1: \"a\", 1, {1; {[\"b\"]=2}}\n"
                   "* Stopped at 3, stop reason = redis.breakpoint() called\n") !=
        std::string::npos);
  CHECK(shown.ends_with(":5\r\n"));
}

TEST_CASE("script debugger: variables of all calls, KEYS and ARGV are shown", "[script]") {
  DebugWorld world;
  const std::string body =
      "local outer = 'x'\nlocal function f(inner)\n  return inner\nend\nf(7)\nreturn 1";
  const std::string shown =
      world.run(body, {"b 3", "c", "p", "p inner", "p outer", "p KEYS", "p ARGV", "p nosuch", "t"});
  CHECK(shown.find("<value> inner = 7\n<value> 7\n<value> \"x\"\n<value> {\"k\"}\n<value> {}\n"
                   "No such variable.\nIn f:\n->#3     return inner\nFrom top level:\n"
                   "   5   f(7)\n") != std::string::npos);
  CHECK(world.ask("return 1", "p") == "No local variables in the current context.\n");
}

TEST_CASE("script debugger: commands and their replies are shown while it steps", "[script]") {
  DebugWorld world;
  const std::string_view body =
      "redis.call('get', 'x')\nredis.pcall('fail')\nreturn redis.call('a')";
  CHECK(
      world.run(body, {"s", "s", "c"})
          .find("<redis> get x\n<reply> [\"get\",\"x\"]\n* Stopped at 2, stop reason = step over\n"
                "-> 2   redis.pcall('fail')\n<redis> fail\n<error> -WRONG it failed\n"
                "<reply> \"-WRONG it failed\"\n* Stopped at 3, stop reason = step over\n"
                "-> 3   return redis.call('a')\n<endsession>\n") != std::string::npos);
  CHECK(world.ask("return 1", "r map") == "<redis> map\n<reply> [\"key\",\"1.5\"]\n");
  CHECK(world.ask("return 1", "r refused") == "<redis> refused\n<error> not from here\n");
  CHECK(world.ask("return 1", "r a b c d e f g h i j k l") ==
        "<redis> a b c d e f g h i j ... (1 more)\n"
        "<reply> [\"a\",\"b\",\"c\",\"d\",\"e\",\"f\",\"g\",\"h\",\"i\",\"j\",\"k\",\"l\"]\n");
}

TEST_CASE("script debugger: code of the console runs, and its errors end nothing", "[script]") {
  DebugWorld world;
  CHECK(world.ask("return 1", "e 1 + 1") == "<retval> 2\n");
  CHECK(world.ask("return 1", "e local x = KEYS[1] return x") == "<retval> \"k\"\n");
  CHECK(world.ask("return 1", "e") == "<retval> nil\n");
  CHECK(world.ask("return 1", "e redis.call('refused')") == "<error> ERR not from here\n");
  CHECK(world.ask("return 1", "e error('own')") == "<error> ldb_eval:1: own\n");
  CHECK(world.ask("return 1", "e \x1bLua") == "<error> loading compiled code is not allowed\n");
}

TEST_CASE("script debugger: code of the console that has no end can be killed", "[script]") {
  DebugWorld world;
  world.host.ends_at = 50;
  const std::string shown = world.run("return 1", {"e while true do end", "c"});
  CHECK(shown.find("<error> ERR Script killed by user with SCRIPT KILL...\n") != std::string::npos);
  CHECK(world.host.interrupts == 50);
}

TEST_CASE("script debugger: long values are trimmed as maxlen says", "[script]") {
  DebugWorld world;
  const std::string body =
      "local long, itself = string.rep('x', 300), {}\nitself[1] = itself\n"
      "itself[2] = itself\nreturn 1";
  const std::string shown =
      world.run(body, {"b 4", "c", "p long", "p long", "m 5", "p long", "m 0", "p long"});
  const std::string start = "<value> \"";
  CHECK(shown.find(start + std::string(247, 'x') +
                   " ...\n<hint> The above reply was trimmed. Use "
                   "'maxlen 0' to disable trimming.\n" +
                   start + std::string(247, 'x') +
                   " ...\n<value> replies are truncated at 60 bytes.\n" + start +
                   std::string(51, 'x') + " ...\n<value> replies are unlimited.\n" + start +
                   std::string(300, 'x') + "\"\n") != std::string::npos);
  // A table within itself has an end, too.
  const std::string deep = world.run(body, {"b 4", "c", "p itself"});
  CHECK(deep.find("<value> " + std::string(10, '{') + "<max recursion") != std::string::npos);
}

TEST_CASE("script debugger: abort and errors of the console end the script", "[script]") {
  DebugWorld world;
  CHECK(world.run("return 1", {"abort"})
            .find("<endsession>\n-ERR script aborted for user request script: ") !=
        std::string::npos);
  CHECK(world
            .run("local ok, why = pcall(function()\n  return 1\nend)\nreturn why",
                 {"b 2", "c", "abort"})
            .ends_with("\r\nERR script aborted for user request\r\n"));
  world.console.last_words = "protocol error";
  CHECK(world.run("return 1").find("<endsession>\n-ERR protocol error script: ") !=
        std::string::npos);
}

TEST_CASE("script debugger: a script without a client goes on, unless it takes too long",
          "[script]") {
  DebugWorld world;
  CHECK(world.run("redis.breakpoint()\nreturn 1").ends_with("<endsession>\n:1\r\n"));
  world.host.ends_at = 1'000'000;
  world.console.overdue = true;
  const std::string shown = world.run("while true do end");
  CHECK(shown.find("* Stopped at 1, stop reason = timeout reached, infinite loop?\n") !=
        std::string::npos);
  CHECK(shown.find("-ERR timeout during Lua debugging with client closing connection script: ") !=
        std::string::npos);
}

TEST_CASE("script debugger: code of the console that has no end is ended", "[script]") {
  DebugWorld world;
  world.host.ends_at = 1'000'000;
  world.console.overdue = true;
  const std::string shown = world.run("return 1", {"e while true do end", "c"});
  CHECK(shown.find("<error> ERR the script has run for too long\n") != std::string::npos);
  CHECK(shown.ends_with("<endsession>\n:1\r\n"));
}

TEST_CASE("script debugger: the next script has nobody behind it", "[script]") {
  DebugWorld world;
  static_cast<void>(world.run(kThreeLines, {"b 2", "c", "c"}));
  const auto script = world.engine.load(kThreeLines, false);
  ByteChain bytes;
  resp::ReplyWriter reply(bytes, resp::Protocol::resp2);
  world.engine.run(**script, {.keys = {}, .arguments = {}}, world.host, reply);
  std::string text;
  bytes.copy_to(text);
  CHECK(text == ":2\r\n");
  CHECK(world.console.shown.empty());
}

}  // namespace quoris::script
