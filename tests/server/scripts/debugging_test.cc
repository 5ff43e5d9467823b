#include "server/exec/scripts/debugging.h"

#include <catch2/catch.hpp>
#include <string>

#include "server/exec/scripts/debug_client.h"
#include "tests/server/node_fixture.h"

namespace quoris::server {
namespace {

constexpr std::string_view kScript = "redis.call('set', KEYS[1], 1)\nreturn 'done'";
constexpr std::string_view kStopped =
    "*2\r\n+* Stopped at 1, stop reason = step over\r\n"
    "+-> 1   redis.call('set', KEYS[1], 1)\r\n";

// A node, and a client that debugs the scripts it sends.
struct DebugWorld {
  explicit DebugWorld(std::string_view mode, std::deque<std::string> said = {})
      : client(node.connect()) {
    client.stream().said = std::move(said);
    REQUIRE(client.ask({"SCRIPT", "DEBUG", mode}) == "+OK\r\n");
  }

  TestNode node;
  TestClient client;
  TestClient other = node.connect();
};

std::string refusal(std::string_view why) {
  return "*1\r\n+<endsession>\r\n-ERR " + std::string(why) + "\r\n";
}

}  // namespace

TEST_CASE("script debugging: with SYNC the node talks, and what is written stays", "[scripts]") {
  DebugWorld world("SYNC", {"*1\r\n$4\r\nst", "ep\r\n", TestClient::request_of({"c"})});
  CHECK(world.client.ask({"EVAL", kScript, "1", "k"}) ==
        std::string(kStopped) +
            "*4\r\n+<redis> set k 1\r\n+<reply> \"+OK\"\r\n"
            "+* Stopped at 2, stop reason = step over\r\n+-> 2   return 'done'\r\n"
            "*1\r\n+<endsession>\r\n$4\r\ndone\r\n");
  CHECK(world.client.stream().closed_after_write);
  CHECK(world.other.ask({"GET", "k"}) == "$1\r\n1\r\n");
}

TEST_CASE("script debugging: with YES the process gives the connection away", "[scripts]") {
  DebugWorld world("YES");
  world.node.edge().copied = false;
  CHECK(world.client.ask({"EVAL", kScript, "1", "k"}).empty());
  CHECK(world.client.stream().destroyed);
  CHECK(world.other.ask({"GET", "k"}) == "$-1\r\n");
}

TEST_CASE("script debugging: with YES a copy has said all before it ends", "[scripts]") {
  DebugWorld world("YES", {TestClient::request_of({"c"})});
  world.node.edge().copied = true;
  bool is_complete = false;
  world.node.edge().on_end_at_once = [&] {
    is_complete =
        world.client.received() == std::string(kStopped) + "*1\r\n+<endsession>\r\n$4\r\ndone\r\n";
  };
  static_cast<void>(world.client.ask({"EVAL", kScript, "1", "k"}));
  CHECK(is_complete);
  // Nobody else has the thread in a copy.
  CHECK(world.node.edge().breaths == 0);
}

TEST_CASE("script debugging: a script that can't be debugged isn't run", "[scripts]") {
  SECTION("the process can't be copied") {
    DebugWorld world("YES");
    CHECK(world.client.ask({"EVAL", kScript, "1", "k"}) ==
          refusal("can't run EVAL in debugging mode: there are enough"));
    CHECK(world.client.stream().closed_after_write);
    CHECK(world.other.ask({"GET", "k"}) == "$-1\r\n");
  }
  SECTION("the client speaks TLS") {
    DebugWorld world("SYNC");
    world.client.stream().speaks_tls = true;
    CHECK(world.client.ask({"EVAL", kScript, "1", "k"}) ==
          refusal("scripts can't be debugged over TLS: use a connection without it"));
    CHECK(world.other.ask({"GET", "k"}) == "$-1\r\n");
  }
  SECTION("the connection is a simulated one") {
    DebugWorld world("SYNC");
    world.client.stream().said.reset();
    CHECK(world.client.ask({"EVAL", kScript, "1", "k"}).starts_with("*1\r\n+<endsession>\r\n-ERR"));
    CHECK(world.other.ask({"GET", "k"}) == "$-1\r\n");
  }
  SECTION("replies wait before it") {
    DebugWorld world("SYNC");
    world.client.send_request({"PING"});
    CHECK(
        world.client.ask({"EVAL", kScript, "1", "k"}).starts_with("+PONG\r\n*1\r\n+<endsession>"));
    CHECK(world.other.ask({"GET", "k"}) == "$-1\r\n");
  }
  SECTION("it stands in a transaction") {
    DebugWorld world("SYNC");
    CHECK(world.client.ask({"MULTI"}) == "+OK\r\n");
    CHECK(world.client.ask({"EVAL", kScript, "1", "k"}) ==
          "-ERR scripts can't be debugged inside MULTI\r\n");
    CHECK(world.client.ask({"EXEC"}).starts_with("-EXECABORT"));
  }
  SECTION("it is named by its SHA-1") {
    DebugWorld world("SYNC");
    CHECK(world.client.ask({"EVALSHA", std::string(40, 'x'), "0"}) ==
          "-ERR Please use EVAL instead of EVALSHA for debugging\r\n");
  }
}

TEST_CASE("script debugging: NO ends it, and a transaction can't begin it", "[scripts]") {
  DebugWorld world("SYNC");
  CHECK(world.client.ask({"SCRIPT", "DEBUG", "no"}) == "+OK\r\n");
  CHECK(world.client.ask({"EVAL", kScript, "1", "k"}) == "$4\r\ndone\r\n");
  CHECK(world.client.ask({"MULTI"}) == "+OK\r\n");
  CHECK(world.client.ask({"SCRIPT", "DEBUG", "yes"}) == "+QUEUED\r\n");
  CHECK(world.client.ask({"EXEC"}) ==
        "*1\r\n-ERR SCRIPT DEBUG must be called outside a pipeline\r\n");
}

TEST_CASE("script debugging: others are told that it takes long, and may kill it", "[scripts]") {
  DebugWorld world("SYNC", {"", "", "", ""});
  std::string told;
  world.client.stream().on_silence = [&] {
    world.node.clock().advance_to(world.node.clock().now_us() + 6'000'000);
    told += world.other.received();
    world.other.send_request({"SCRIPT", "KILL"});
  };
  CHECK(world.client.ask({"EVAL", kScript, "1", "k"})
            .starts_with(std::string(kStopped) +
                         "*1\r\n+<endsession>\r\n-ERR Script killed by user with SCRIPT KILL..."));
  told += world.other.received();
  CHECK(told == "+OK\r\n");
  CHECK(world.other.ask({"GET", "k"}) == "$-1\r\n");
}

TEST_CASE("script debugging: what is no command ends the script", "[scripts]") {
  for (const std::string& garbage :
       {std::string("hello\r\n"), std::string("*x\r\n"),
        "*1\r\n$" + std::to_string(DebugClient::kWordMax + 1) + "\r\n"}) {
    DebugWorld world("SYNC", {garbage});
    CHECK(world.client.ask({"EVAL", kScript, "1", "k"})
              .starts_with(std::string(kStopped) +
                           "*1\r\n+<endsession>\r\n-ERR protocol error script: "));
  }
}

TEST_CASE("script debugging: a client that takes nothing is given up", "[scripts]") {
  struct Deaf final : Dialog {
    std::optional<size_t> write(std::string_view /*bytes*/, int wait_ms) override {
      clock->advance_to(clock->now_us() + static_cast<uint64_t>(wait_ms) * 1000);
      return 0;
    }

    std::optional<size_t> read(std::span<char> /*room*/, int /*wait_ms*/) override { return 0; }

    sim::SimClock* clock = nullptr;
  };

  TestNode node;
  Deaf deaf;
  deaf.clock = &node.clock();
  bool is_abandoned = false;
  DebugClient client({.clock = node.clock(),
                      .overdue_ns = 1,
                      .wait_ms = 100,
                      .look_around = [] { return true; },
                      .on_abandoned = [&] { is_abandoned = true; }},
                     deaf);
  client.send("hello");
  CHECK(node.clock().monotonic_ns() > DebugClient::kStalledNs);
  const auto command = client.next_command();
  REQUIRE_FALSE(command.has_value());
  CHECK(command.error().empty());
  CHECK_FALSE(is_abandoned);
  CHECK(client.is_overdue());
  CHECK(is_abandoned);
}

}  // namespace quoris::server
