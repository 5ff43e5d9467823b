#include "script/engine.h"

#include <catch2/catch.hpp>
#include <climits>
#include <string>
#include <vector>

#include "tests/script/script_world.h"

namespace quoris::script {

TEST_CASE("script engine: KEYS and ARGV are what the call brings", "[script]") {
  ScriptWorld world;
  CHECK(world.run("return {KEYS[1], ARGV[2], #KEYS, #ARGV}", {"k"}, {"a", "b"}) ==
        "*4\r\n$1\r\nk\r\n$1\r\nb\r\n:1\r\n:2\r\n");
  CHECK(world.run("return #KEYS + #ARGV") == ":0\r\n");
}

TEST_CASE("script engine: numbers keep their digits on the way to a command", "[script]") {
  ScriptWorld world;
  CHECK(world.run("return redis.call(1, 1.5, 2^53, -0.0, 1e300)") ==
        "*5\r\n$1\r\n1\r\n$3\r\n1.5\r\n$16\r\n9007199254740992\r\n$2\r\n-0\r\n$23\r\n"
        "1.0000000000000001e+300\r\n");
}

TEST_CASE("script engine: an error ends the script unless pcall takes it", "[script]") {
  ScriptWorld world;
  CHECK(world.run("redis.call('fail') return 1").starts_with("-WRONG it failed script: "));
  CHECK(world.run("redis.call('refused') return 1").starts_with("-ERR not from here script: "));
  CHECK(world.run("return redis.pcall('fail')") == "-WRONG it failed\r\n");
  CHECK(world.run("return redis.pcall('fail').err") == "$15\r\nWRONG it failed\r\n");
  CHECK(world.run("return {pcall(redis.call, 'fail')}") ==
        "*2\r\n$-1\r\n$15\r\nWRONG it failed\r\n");
}

TEST_CASE("script engine: RESP3 is seen by who asks for it", "[script]") {
  ScriptWorld world;
  CHECK(world.run("return #redis.call('map')") == ":2\r\n");
  CHECK(world.run("redis.setresp(3) return redis.call('map').map.key.double * 2") == ":3\r\n");
  // The next script begins anew.
  CHECK(world.run("return #redis.call('map')") == ":2\r\n");
  world.protocol = resp::Protocol::resp3;
  CHECK(world.run("redis.setresp(3) return redis.call('map')") == "%1\r\n$3\r\nkey\r\n,1.5\r\n");
}

TEST_CASE("script engine: nothing that a script does is there for the next one", "[script]") {
  ScriptWorld world;
  for (const char* attempt :
       {"x = 1", "_G.x = 1", "rawset(_G, 'x', 1)", "redis.x = 1", "string.x = 1",
        "rawset(table, 'x', 1)", "table.insert(redis, 1)", "setmetatable(_G, {})",
        "setmetatable(string, {})", "getmetatable('').__index = {}", "getmetatable(_G).__index = 1",
        "getmetatable('').__index.x = 1", "KEYS = 1", "coroutine.wrap(function() y = 1 end)()",
        "loadstring('x = 1')()"}) {
    INFO(attempt);
    const std::string reply = world.run(attempt);
    CHECK(reply.find("Attempt to modify a readonly table") != std::string::npos);
  }
  CHECK(world.run("local f, all = pairs(redis) all.x = 1").starts_with("-ERR"));
  CHECK(world.run("return tostring(rawget(_G, 'x')) .. tostring(redis.x) .. tostring(('').x)") ==
        "$9\r\nnilnilnil\r\n");
}

TEST_CASE("script engine: what reaches the process isn't there", "[script]") {
  ScriptWorld world;
  for (const char* name : {"io", "package", "debug", "require", "module", "dofile", "loadfile",
                           "print", "setfenv", "getfenv", "newproxy"}) {
    INFO(name);
    const std::string reply = world.run(std::string("return ") + name);
    CHECK(reply.find("nonexistent global variable") != std::string::npos);
  }
}

TEST_CASE("script engine: an error below several native calls names the script's line",
          "[script]") {
  ScriptWorld world;
  CHECK_THAT(world.run("\ntable.sort({3, 'a', 1})"), Catch::Contains("on @user_script:2."));
}

TEST_CASE("script engine: compiled code is not loaded", "[script]") {
  ScriptWorld world;
  CHECK(world.run("return {loadstring(string.dump(function() return 5 end))}") == "*0\r\n");
  CHECK(world.run("local code = string.dump(function() return 5 end)\n"
                  "return {load(function() local piece = code code = nil return piece end)}") ==
        "*0\r\n");
  CHECK(world.run("\x1bLua").starts_with("-ERR Error compiling script"));
}

TEST_CASE("script engine: what would overrun the interpreter is an error", "[script]") {
  ScriptWorld world;
  world.host.ends_at = INT_MAX;
  CHECK(world.run("return unpack({}, -2, 2147483647)").find("too many results") !=
        std::string::npos);
  CHECK(world.run("return string.find(('a'):rep(1e5), ('a?'):rep(1e6))").find("too complex") !=
        std::string::npos);
  CHECK(world.run("local function f() return 1 + f() end return f()").find("stack overflow") !=
        std::string::npos);
  CHECK(world.run("local t = {} t[1] = t return t").find("reached lua stack limit") !=
        std::string::npos);
  CHECK(world.run("return 1") == ":1\r\n");
}

TEST_CASE("script engine: a script that needs too much memory fails, and the next runs",
          "[script]") {
  ScriptWorld world;
  world.memory_max = 4UL << 20;
  world.host.ends_at = INT_MAX;
  CHECK(world.run("local t = {} for i = 1, 1e7 do t[i] = tostring(i) end return 1")
            .find("not enough memory") != std::string::npos);
  CHECK(world.run("return ('x'):rep(1e8)").find("not enough memory") != std::string::npos);
  CHECK(world.run("return 1") == ":1\r\n");
}

TEST_CASE("script engine: a script that is told to end can't go on", "[script]") {
  ScriptWorld world;
  const std::string reply = world.run("while true do pcall(function() while true do end end) end");
  CHECK(reply.starts_with("-ERR Script killed by user with SCRIPT KILL..."));
  CHECK(world.host.interrupts == 3);
  world.host.interrupts = 0;
  CHECK(world.run("local n = 0 for i = 1, 1000 do n = n + 1 end return n") == ":1000\r\n");
}

TEST_CASE("script engine: the host says how closely it follows a script", "[script]") {
  constexpr std::string_view kBody = "for i = 1, 10000 do redis.call('echo') end return 1";
  ScriptWorld world;
  world.host.ends_at = INT_MAX;
  world.run(kBody);
  const int seldom = world.host.interrupts;
  world.host.interrupts = 0;
  world.host.steps = 10;
  world.run(kBody);
  const int often = world.host.interrupts;
  CHECK(often > 50 * seldom);
  // The next script begins as the first did.
  world.host.interrupts = 0;
  world.host.steps = Host::kStepsMax;
  world.run(kBody);
  CHECK(world.host.interrupts == seldom);
}

TEST_CASE("script engine: the host is asked after each function that makes a long string",
          "[script]") {
  ScriptWorld world;
  world.host.ends_at = INT_MAX;
  world.run("for i = 1, 20 do local text = (i .. ' '):rep(50000) end return 1");
  CHECK(world.host.interrupts >= 20);
}

TEST_CASE("script engine: of scripts that were only run the oldest are forgotten", "[script]") {
  ScriptWorld world;
  const auto loaded = world.engine.load("return 'kept'", true);
  REQUIRE(loaded);
  const std::string kept((*loaded)->sha1);
  const std::string first((*world.engine.load("return 'first'", false))->sha1);
  for (size_t i = 0; i < Engine::kRunMax; ++i) {
    REQUIRE(world.engine.load("return " + std::to_string(i), false));
  }
  CHECK(world.engine.find(kept) != nullptr);
  CHECK(world.engine.find(first) == nullptr);
  CHECK(world.engine.count() == Engine::kRunMax + 1);
  world.engine.flush();
  CHECK(world.engine.find(kept) == nullptr);
  CHECK(world.engine.count() == 0);
}

TEST_CASE("script engine: a script is found by its SHA-1 in any case", "[script]") {
  ScriptWorld world;
  REQUIRE(world.engine.load("return 1", false));
  CHECK(world.engine.find("e0e1f9fabfc9d4800c877a703b823ac0578ff8db") != nullptr);
  CHECK(world.engine.find("E0E1F9FABFC9D4800C877A703B823AC0578FF8DB") != nullptr);
  CHECK(world.engine.find("e0e1") == nullptr);
}

TEST_CASE("script engine: libraries refuse torn and hostile bytes", "[script]") {
  ScriptWorld world;
  world.host.ends_at = INT_MAX;
  const auto fails_with = [&](const char* body, const char* text) {
    INFO(body);
    CHECK(world.run(body).find(text) != std::string::npos);
  };
  fails_with("return cmsgpack.unpack('\\221\\255\\255\\255\\255')", "Missing bytes");
  fails_with("return cmsgpack.unpack('\\219\\255\\255\\255\\255x')", "Missing bytes");
  fails_with("return cmsgpack.unpack(('\\145'):rep(1e5))", "stack overflow");
  fails_with("return cmsgpack.unpack('\\193')", "Bad data format");
  fails_with("return struct.unpack('c0', 'abc')", "needs a previous size");
  fails_with("return struct.unpack('Bc0', '\\9abc')", "too short");
  fails_with("return struct.unpack('i', 'abcd', -7)", "too short");
  fails_with("return struct.unpack('i', 'abcd', 2147483647)", "too short");
  fails_with("return struct.pack('i99', 1)", "larger than limit");
  fails_with("return struct.pack('c99999999999', 'a')", "overflow");
}

TEST_CASE("script: whole numbers are printed as by string.format", "[script]") {
  ScriptWorld world;
  world.host.ends_at = 100;
  CHECK(world.run("for _, n in ipairs({0, -1 / math.huge, -7, 0.5, 1e14 - 1, 1e14, 1 - 1e14, 2^53, "
                  "2^63}) do local text = ('%.14g'):format(n) "
                  "assert(table.concat({n}) == text) assert(cjson.encode(n) == text) end "
                  "return 1") == ":1\r\n");
}

}  // namespace quoris::script
