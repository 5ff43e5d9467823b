// Native code that runs for a script obeys the script's memory limit and can be interrupted.
#include <sys/mman.h>

#include <catch2/catch.hpp>
#include <climits>
#include <string>

#include "script/libraries.h"
#include "tests/script/script_world.h"

namespace quoris::script {
namespace limits_test {

// `wide` holds one long string many times, `deep` has 4^60 paths, and `holey` has 23 elements but
// a length of over a million.
const std::string kValues = R"(
  local long = ('x'):rep(1e5)
  local wide = {} for i = 1, 2000 do wide[i] = long end
  local deep = {} for i = 1, 60 do deep = {deep, deep, deep, deep} end
  local holey = {1, 1, 1, 1, [5] = 1, [10] = 1, [20] = 1, [40] = 1, [80] = 1, [160] = 1,
    [320] = 1, [640] = 1, [1280] = 1, [2560] = 1, [5120] = 1, [10240] = 1, [20480] = 1,
    [40960] = 1, [81920] = 1, [163840] = 1, [327680] = 1, [655360] = 1, [1310720] = 1}
)";

// Kills the script at the tenth poll after the script has logged something.
class KillingHost final : public Host {
 public:
  std::string call(Arguments /*arguments*/, resp::ReplyWriter& reply) override {
    ++commands;
    reply.ok();
    return {};
  }

  std::optional<bool> may_call(Arguments /*arguments*/) override { return true; }

  void log(LogLevel /*level*/, std::string_view /*text*/) override { is_armed_ = true; }

  int interrupt() override { return is_armed_ && --polls_left_ <= 0 ? 0 : kStepsMax; }

  int commands = 0;

 private:
  bool is_armed_ = false;
  int polls_left_ = 10;
};

std::string run_and_kill(KillingHost& host, const std::string& setup, const std::string& work) {
  Engine engine("7.0.15");
  const auto script = engine.load(kValues + setup + " redis.log(0, '') " + work, false);
  REQUIRE(script);
  ByteChain bytes;
  resp::ReplyWriter reply(bytes, resp::Protocol::resp2);
  engine.run(**script, {}, host, reply);
  std::string text;
  bytes.copy_to(text);
  return text.substr(0, 100);
}

TEST_CASE("script limits: native output counts against the memory limit", "[script]") {
  const char* const body = GENERATE(
      "return #cjson.encode(wide)", "return #cjson.encode(deep)", "return #cmsgpack.pack(wide)",
      "return #struct.pack(('s'):rep(2000), unpack(wide))", "return #table.concat(wide)",
      "return #long:rep(2^31 - 1)", "return #long:gsub('.', long)", "redis.log(0, unpack(wide))",
      "return #redis.call(unpack(wide, 1, 50))", "return wide", "return deep",
      "local t = {} t[1] = t t[2] = t return t", "return {map = wide}",
      "for i = 1, 2000 do wide[i] = {ok = long} end return wide",
      "for i = 1, 2000 do wide[i] = {err = long} end return wide");
  INFO(body);
  ScriptWorld world;
  world.memory_max = 1UL << 20;
  world.host.ends_at = INT_MAX;
  const std::string reply = world.run(kValues + body).substr(0, 200);
  CHECK_THAT(reply, Catch::StartsWith("-ERR") && Catch::Contains("not enough memory"));
  CHECK(world.run("collectgarbage() return {1}") == "*1\r\n:1\r\n");
  CHECK(world.engine.interpreter_memory() < 200'000);
}

// Answers with 40 MB in nested arrays, and records the memory that the reply takes.
class FloodingHost final : public Host {
 public:
  explicit FloodingHost(size_t element_size) : element_(element_size, 'x') {}

  std::string call(Arguments /*arguments*/, resp::ReplyWriter& reply) override {
    constexpr size_t kGroups = 20;
    const size_t count = 2'000'000 / element_.size();
    const auto outer = reply.open();
    for (size_t group = 0; group < kGroups; ++group) {
      const auto inner = reply.open();
      for (size_t i = 0; i < count; ++i) reply.bulk(element_);
      reply.close_array(inner, count);
    }
    reply.close_array(outer, kGroups);
    memory = reply.out().memory();
    return {};
  }

  std::optional<bool> may_call(Arguments /*arguments*/) override { return true; }

  void log(LogLevel /*level*/, std::string_view /*text*/) override {}

  int interrupt() override { return kStepsMax; }

  size_t memory = 0;

 private:
  std::string element_;
};

TEST_CASE("script limits: a command's reply is capped while it is written", "[script]") {
  FloodingHost host(GENERATE(as<size_t>(), 200, 600, 2'000'000));
  Engine engine("7.0.15");
  const auto script = engine.load("return #redis.call('mget')", false);
  REQUIRE(script);
  ByteChain bytes;
  resp::ReplyWriter reply(bytes, resp::Protocol::resp2);
  engine.run(**script, {.keys = {}, .arguments = {}, .memory_max = 1UL << 20}, host, reply);
  std::string text;
  bytes.copy_to(text);
  CHECK_THAT(text, Catch::StartsWith("-ERR") && Catch::Contains("not enough memory"));
  CHECK(host.memory < 1'200'000);
}

TEST_CASE("script limits: garbage does not make native output fail", "[script]") {
  ScriptWorld world;
  world.memory_max = 4UL << 20;
  world.host.ends_at = INT_MAX;
  CHECK(world.run("local long, size = ('x'):rep(1e6), 0 "
                  "for i = 1, 9 do size = size + #cjson.encode({long, i}) end return size") ==
        ":9000054\r\n");
}

TEST_CASE("script limits: a script can be killed within one native call", "[script]") {
  const auto [setup, work] = GENERATE(table<std::string, std::string>({
      {"", "cjson.encode(deep)"},
      {"local text = '[' .. ('1,'):rep(1e5) .. '1]'", "cjson.decode(text)"},
      {"", "cmsgpack.pack(deep)"},
      {"local bytes = '\\221\\0\\1\\0\\0' .. ('\\1'):rep(65536)", "cmsgpack.unpack(bytes)"},
      {"", "struct.pack(long)"},
      {"", "long:find('.-.-.-.-y')"},
      {"", "long:match('(x*)%1y')"},
      {"", "long:gmatch('%bxy')()"},
      {"", "long:gsub('x*y', '')"},
      {"local text = long:rep(10)", "text:find('y', 1, true)"},
      {"", "long:rep(100)"},
      {"local text = long:rep(10)", "return #text:upper()"},
      {"", "table.concat(wide)"},
      {"", "table.sort(wide)"},
      {"local t = {} for i = 1, 1e4 do t[i] = i end", "table.sort(t, rawequal)"},
      {"", "table.insert({}, -2^31, 1)"},
      {"", "table.remove(holey, 1)"},
      {"", "table.foreachi(holey, math.randomseed)"},
      {"local code = 'return ' .. ('KEYS or '):rep(1e4) .. '1'", "assert(loadstring(code))"},
      {"", "assert(load(math.random))"},
      {"local function f(n) for i = 1, n > 0 and 2 or 0 do coroutine.wrap(f)(n - 1) end end",
       "f(60)"},
      {"local function spin() while true do end end", "xpcall(spin, spin) spin()"},
      {"", "return deep"},
      {"", "pcall(cjson.encode, deep) redis.call('set')"},
  }));
  INFO(work);
  KillingHost host;
  CHECK_THAT(run_and_kill(host, setup, work), Catch::StartsWith("-ERR Script killed by user"));
  CHECK(host.commands == 0);
}

TEST_CASE("script limits: sorting numbers or strings costs the same with a large heap",
          "[script]") {
  const std::string element = GENERATE("i * 7919 % 101 - 50.5", "'\\200\\0' .. i * 7919 % 101");
  ScriptWorld world;
  world.host.ends_at = INT_MAX;
  CHECK(world.run("local heap, a, b = ('x'):rep(4e6), {}, {} "
                  "for i = 1, 1000 do a[i] = " +
                  element +
                  " b[i] = a[i] end "
                  "table.sort(a) table.sort(b, function(x, y) return x < y end) "
                  "for i = 1, 1000 do assert(a[i] == b[i]) end return #a") == ":1000\r\n");
  CHECK(world.host.interrupts < 500);
}

TEST_CASE("script limits: what a library registers counts against the memory limit", "[script]") {
  Libraries libraries("7.0.15");
  LibrarySet set;
  EchoHost host;
  host.ends_at = INT_MAX;
  const auto added = libraries.add(set, R"(#!lua name=big
    local text = ('x'):rep(1e5)
    for i = 1, 100 do
      redis.register_function{function_name = 'f' .. i, callback = function() end,
                              description = text}
    end)",
                                   false, host, 1UL << 20);
  REQUIRE(!added);
  CHECK_THAT(added.error(), Catch::Contains("not enough memory"));
}

TEST_CASE("script limits: a source that could overflow the lexer is rejected", "[script]") {
  constexpr size_t kSize = (1UL << 30) + 1;
  void* const zeros = mmap(nullptr, kSize, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  REQUIRE(zeros != MAP_FAILED);
  ScriptWorld world;
  CHECK_THAT(world.run({static_cast<const char*>(zeros), kSize}),
             Catch::Contains("source is longer than 1 GiB"));
  munmap(zeros, kSize);
}

}  // namespace limits_test
}  // namespace quoris::script
