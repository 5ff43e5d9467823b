// Replies promise no more than what happened: split writes, mixed levels, and a WATCH that fails.
#include <catch2/catch.hpp>

#include "routing/merging.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

// A client of the third node, which the tests cut off.
struct IsolatedClient {
  ~IsolatedClient() { client.handler->on_closed(); }

  void send(std::initializer_list<std::string_view> words) {
    members.machine(2).send(client, words);
    members.machine(2).turn();
  }

  // Returns the replies that arrive within that time.
  std::string after(uint64_t ms) {
    members.run(ms);
    return client.received();
  }

  void set_levels(std::string_view read, std::string_view write) {
    send({"CONSISTENCY", "READ", read, "WRITE", write});
    REQUIRE(after(1) == "+OK\r\n");
  }

  ThreeMembers members;
  DurableMachine::Client client = members.machine(2).connect();
  const std::string own = members.key_led_by(2);
  const std::string other = members.key_led_by(0);
};

}  // namespace

TEST_CASE("honest replies: a split write is refused only if all parts are", "[server]") {
  using member::Outcome;
  const Response done{.outcome = Outcome::done, .reply = "+OK\r\n"};
  const Response refused{.outcome = Outcome::refused,
                         .reply = "-NOPRIMARY nothing was done: why\r\n"};
  const Response uncertain{.outcome = Outcome::uncertain, .reply = "-UNCERTAIN lost\r\n"};
  const auto of_write = [](std::vector<Response> parts) {
    return error_of(parts, true).value_or("none");
  };
  CHECK(of_write({done, done}) == "none");
  CHECK(of_write({refused, refused}) == refused.reply);
  CHECK(of_write({refused, uncertain}) == uncertain.reply);
  CHECK(of_write({done, refused, uncertain}) ==
        "-UNCERTAIN the command was applied to only some of the keys: UNCERTAIN lost\r\n");
  CHECK(of_write({refused, done}) ==
        "-UNCERTAIN the command was applied to only some of the keys: NOPRIMARY why\r\n");
}

TEST_CASE_METHOD(IsolatedClient, "honest replies: a write without effect needs the write level",
                 "[server]") {
  set_levels("ONE", "QUORUM");
  send({"SADD", own, "member"});
  REQUIRE(after(50) == ":1\r\n");
  members.world.isolate(2);
  send({"SCARD", own});
  send({"SADD", own, "member"});
  CHECK(after(300) == ":1\r\n");
}

TEST_CASE_METHOD(IsolatedClient, "honest replies: what reads needs the read level", "[server]") {
  set_levels("QUORUM", "ONE");
  members.machine(2).node().storage().active_expire = false;
  send({"SET", own, "value", "PX", "10"});
  REQUIRE(after(50) == "+OK\r\n");
  members.world.isolate(2);

  SECTION("a read that expires the key") { send({"GET", own}); }

  SECTION("a script that expires the key") {
    send({"EVAL", "return redis.call('GET', KEYS[1])", "1", own});
  }

  SECTION("a transaction that also writes") {
    send({"MULTI"});
    send({"GET", own});
    send({"SET", own, "next"});
    REQUIRE(after(1) == "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    send({"EXEC"});
  }

  SECTION("but not a script that writes") {
    send({"EVAL", "return redis.call('INCR', KEYS[1])", "1", own});
    CHECK(after(50) == ":1\r\n");
  }
  CHECK(after(300).empty());
}

TEST_CASE_METHOD(IsolatedClient, "honest replies: a failed WATCH spoils one EXEC", "[server]") {
  members.world.isolate(2);
  // The WATCH times out on its way, or is refused at once.
  members.run(GENERATE(0, 3'000));
  send({"WATCH", other});
  REQUIRE(after(3'000).starts_with('-'));
  members.world.mend();
  members.run(3'000);
  const auto increment = [this] {
    send({"MULTI"});
    send({"INCR", other});
    send({"EXEC"});
    return after(500);
  };
  CHECK(increment() == "+OK\r\n+QUEUED\r\n*-1\r\n");
  CHECK(increment() == "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n");
}

TEST_CASE_METHOD(IsolatedClient, "honest replies: WATCH of 45 keys is not taken for an error",
                 "[server]") {
  std::string command = "WATCH";
  for (int key = 0; key < '-'; ++key) command += " {tag}" + std::to_string(key);
  command += "\r\n";
  std::ranges::copy(command, client.handler->read_buffer().begin());
  client.handler->on_read(command.size());
  CHECK(after(50) == "+OK\r\n");
}

}  // namespace quoris::server
