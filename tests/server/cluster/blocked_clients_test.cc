// Blocked clients are served before new pops, and only while they are connected.
#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/cluster/inline_client.h"

namespace quoris::server::blocked_clients_test {

TEST_CASE("blocked clients: no command overtakes those of the master", "[server]") {
  fails_with("order: a new pop overtakes a blocked client");

  struct Case {
    std::string blocks;
    std::string pipeline;
    std::string last_reply;
  };

  const std::string read = "XREADGROUP GROUP g c COUNT 1 ";
  const std::vector<Case> cases = {
      {"BLPOP q 0", "RPUSH q one two;LPOP q", "$-1"},
      {"BLPOP other q 0", "RPUSH q one;RPUSH q two;LPOP q", "$-1"},
      {"BLPOP q 0", "MULTI;RPUSH q one two;EXEC;LPOP q", "$-1"},
      {"BLPOP q 0", R"lua(EVAL "redis.call('RPUSH', 'q', 'one', 'two')" 0;LPOP q)lua", "$-1"},
      {"BLMOVE q done LEFT LEFT 0", "RPUSH q one two;LLEN done", ":2 :2"},
      {"BZPOPMIN z 0", "ZADD z 1 one 2 two;ZPOPMIN z", "*0"},
      {read + "BLOCK 0 STREAMS s >", "XADD s * f one;XADD s * f two;" + read + "STREAMS s >",
       "*-1"},
      {"XREAD BLOCK 0 STREAMS s $", "XADD s * one two;DEL s", ":1"}};
  ThreeMembers members(0, 1);
  InlineClient first(members, 0);
  InlineClient second(members, 0);
  for (const size_t node : {0, 1}) {
    InlineClient producer(members, node);
    for (const Case& one : cases) {
      CAPTURE(node, one.pipeline);
      producer.ask("FLUSHALL;XGROUP CREATE s g $ MKSTREAM");
      REQUIRE(first.ask(one.blocks).empty());
      REQUIRE(second.ask(one.blocks).empty());
      CHECK(producer.ask(one.pipeline).ends_with(one.last_reply));
      CHECK(has(first.received(), "one"));
      CHECK(has(second.received(), "two"));
    }
  }
}

TEST_CASE("blocked clients: a pop at the master is answered after its commit", "[server]") {
  ThreeMembers members(0, 1);
  InlineClient worker(members, 0);
  REQUIRE(worker.ask("BLPOP q 0.1").empty());
  members.world.isolate(0);
  InlineClient producer(members, 0);
  CHECK(producer.ask("RPUSH q one two", 150).empty());
  CHECK(worker.received().empty());
  members.world.mend();
  members.run(2'000);
  CHECK(worker.received() == "*2 $1 q $3 one");
  CHECK(producer.ask("LLEN q") == ":2 :1");
}

TEST_CASE("blocked clients: commands that cannot block share their round trips", "[server]") {
  ThreeMembers members(0, 1);
  REQUIRE(InlineClient(members, 0).ask("XGROUP CREATE s g $ MKSTREAM") == "+OK");
  for (const char* unit :
       {"MULTI;BLPOP q 0;EXEC;", "XADD s * f v;XREADGROUP GROUP g c STREAMS s >;",
        "XREAD COUNT 1 STREAMS s 0;"}) {
    for (size_t node = 0; node < 2; ++node) {
      CAPTURE(node, unit);
      std::string pipeline;
      for (int i = 0; i < 50; ++i) pipeline += unit;
      // In this fixture a round trip takes 2 ms.
      const std::string replies = InlineClient(members, node).ask(pipeline + "PING", 8);
      CHECK(replies.ends_with("+PONG"));
      CHECK_FALSE(has(replies, " -"));
    }
  }
}

TEST_CASE("blocked clients: a pipelined pop that finds nothing holds the rest", "[server]") {
  ThreeMembers members(0, static_cast<uint16_t>(GENERATE(1, 8)));
  const std::string queue = members.key_led_by(0);
  const std::string pop = "BLPOP " + queue + " 0;";
  InlineClient worker(members, 0);
  InlineClient producer(members, 0);
  const std::string replies = worker.ask("RPUSH " + queue + " one;" + pop + pop + "SET step 2");
  CHECK(replies.starts_with(":1 *2"));
  CHECK(replies.ends_with("one"));
  CHECK(producer.ask("EXISTS step") == ":0");
  CHECK(has(producer.ask("INFO commandstats"), "cmdstat_blpop:calls=2,"));
  producer.ask("RPUSH " + queue + " two");
  CHECK(worker.received().ends_with("two +OK"));
}

TEST_CASE("blocked clients: a delayed pop takes no job for a worker that has gone", "[server]") {
  fails_with("server: a delayed pop takes a later job");
  ThreeMembers members(0, static_cast<uint16_t>(GENERATE(1, 8)));
  const std::string queue = members.key_led_by(0);
  const sim::HostId from = members.world.node(1).host();
  const sim::HostId to = members.world.node(0).host();
  InlineClient producer(members, 0);
  for (const bool has_gone : {true, false}) {
    for (const std::string pop : {"BLPOP ", "BLPOP other ", "MSET a 1 b 2;BLPOP "}) {
      CAPTURE(has_gone, pop);
      InlineClient worker(members, 1);
      members.world.network().cut(from, to);
      worker.send(pop + queue + " 0");
      if (has_gone) worker.hang_up();
      members.run(70);
      producer.send("RPUSH " + queue + " job");
      members.world.network().mend(from, to);
      members.run(1'000);
      CHECK(producer.ask("DEL " + queue) == (has_gone ? ":1 :1" : ":1 :0"));
      CHECK(has(worker.received(), "job") == !has_gone);
    }
  }
}

}  // namespace quoris::server::blocked_clients_test
