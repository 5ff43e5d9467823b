// The order of blocked clients that wait on different nodes.
#include <catch2/catch.hpp>
#include <deque>

#include "tests/fails_with.h"
#include "tests/server/cluster/inline_client.h"

namespace quoris::server::permits_test {
namespace {

// The first node is the primary of `queue`.
struct PermitBench : ThreeMembers {
  explicit PermitBench(int partitions) : ThreeMembers(0, static_cast<uint16_t>(partitions)) {
    REQUIRE(ask(0, {"SINTER", queue, "other"}) == "*0\r\n");
  }

  [[nodiscard]] std::string with_queue(std::string_view pattern) const {
    return fmt::format(fmt::runtime(pattern), queue);
  }

  InlineClient& blocked(size_t node, std::string_view pop = "BLPOP {0} 0") {
    InlineClient& client = clients.emplace_back(*this, node);
    REQUIRE(client.ask(with_queue(pop)).empty());
    return client;
  }

  const std::string queue = key_led_by(0);
  InlineClient producer{*this, 0};
  std::deque<InlineClient> clients;
};

// Returns how many jobs 30 workers on all nodes finish in 150 ms, if each job causes a new one.
size_t jobs_done(PermitBench& bench, std::string_view pop, int jobs) {
  std::deque<InlineClient> workers;
  for (size_t i = 0; i < 30; ++i) workers.emplace_back(bench, i % 3).send(bench.with_queue(pop));
  bench.run(40);
  std::string push = "RPUSH " + bench.queue;
  for (int i = 0; i < jobs; ++i) push += " job";
  bench.producer.send(push);
  size_t done = 0;
  for (int ms = 0; ms < 150; ++ms) {
    bench.run(1);
    for (InlineClient& worker : workers) {
      const std::string reply = worker.received();
      if (reply.empty()) continue;
      if (has(reply, "job")) ++done;
      worker.send(bench.with_queue(has(reply, "job") ? "RPUSH {0} job" : pop));
    }
  }
  for (InlineClient& worker : workers) worker.hang_up();
  bench.run(100);
  bench.producer.ask("DEL " + bench.queue);
  return done;
}

}  // namespace

TEST_CASE("permits: clients of all nodes are served in arrival order", "[server]") {
  struct Case {
    std::string pop;
    std::string push = "RPUSH {0} e0 e1 e2 e3 e4 e5";
    std::string setup = "DEL {0}";
  };

  const std::vector<Case> cases = {
      {"BLPOP {0} 0"},
      {"BLPOP other {0} 0"},
      {"BLMPOP 0 2 {0} other LEFT COUNT 1"},
      {"BLMOVE {0} done LEFT LEFT 0"},
      {"BZPOPMIN {0} 0", "ZADD {0} 0 e0 1 e1 2 e2 3 e3 4 e4 5 e5"},
      {"XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS {0} >",
       "EVAL \"for i = 0, 5 do redis.call('XADD', KEYS[1], '*', 'f', 'e' .. i) end\" 1 {0}",
       "XGROUP CREATE {0} g $ MKSTREAM"}};
  PermitBench bench(GENERATE(1, 8));
  for (const Case& one : cases) {
    CAPTURE(one.pop);
    bench.producer.ask(bench.with_queue(one.setup));
    const size_t first = bench.clients.size();
    for (const size_t node : {2, 0, 1, 2, 0}) bench.blocked(node, one.pop);
    // The producer's own pop comes last, although it is next to the key.
    CHECK(has(bench.producer.ask(bench.with_queue(one.push + ";" + one.pop + ";PING"), 200), "e5"));
    for (size_t i = 0; i < 5; ++i) {
      CHECK_THAT(bench.clients[first + i].received(), Catch::Contains(fmt::format("e{}", i)));
    }
  }
}

TEST_CASE("permits: clients that release and acquire in one pipeline rotate", "[server]") {
  PermitBench bench(GENERATE(1, 8));
  for (const size_t node : {1, 0, 0, 2}) bench.blocked(node);
  bench.producer.send(bench.with_queue("RPUSH {0} token"));
  for (size_t round = 0; round < 20; ++round) {
    CAPTURE(round);
    InlineClient& holder = bench.clients[round % bench.clients.size()];
    int waited_ms = 0;
    for (; waited_ms < 20 && !has(holder.received(), "token"); ++waited_ms) bench.run(1);
    REQUIRE(waited_ms < 20);
    holder.send(bench.with_queue("RPUSH {0} token;BLPOP {0} 0"));
  }
}

TEST_CASE("permits: a client that has gone takes nothing and passes on no priority", "[server]") {
  PermitBench bench(GENERATE(1, 8));
  const std::string policy = GENERATE("everysec", "always");
  for (const size_t i : {0, 1, 2}) bench.machine(i).set("appendfsync", policy);
  for (const std::string pop : {"BLPOP {0} 0", "BLPOP other {0} 0"}) {
    InlineClient& gone = bench.blocked(1, pop);
    InlineClient& second = bench.blocked(2, pop);
    InlineClient& third = bench.blocked(1, pop);
    gone.hang_up();
    bench.producer.ask(bench.with_queue("RPUSH {0} one"));
    CHECK(has(second.received(), "one"));
    third.hang_up();
    CHECK(has(bench.producer.ask(bench.with_queue("RPUSH {0} two;BLPOP {0} 0.001")), "two"));
  }
}

TEST_CASE("permits: a silent node delays the others once and briefly", "[server]") {
  fails_with("permits: a silent node keeps its permit");
  PermitBench bench(1);
  InlineClient& silent = bench.blocked(1);
  InlineClient& second = bench.blocked(2);
  InlineClient& third = bench.blocked(0);
  InlineClient& fourth = bench.blocked(0);
  bench.world.isolate(1);
  bench.producer.ask(bench.with_queue("RPUSH {0} one"), 300);
  CHECK(has(second.received(), "one"));
  bench.producer.ask(bench.with_queue("RPUSH {0} two"), 10);
  CHECK(has(third.received(), "two"));
  bench.world.mend();
  bench.run(2'000);
  bench.producer.ask(bench.with_queue("RPUSH {0} three"));
  CHECK(has(silent.received(), "three"));
  CHECK(fourth.received().empty());
}

TEST_CASE("permits: a new pop waits for an offered element, but not for a backlog", "[server]") {
  PermitBench bench(1);
  bench.blocked(1);
  bench.world.isolate(1);
  bench.producer.ask(bench.with_queue("RPUSH low z;RPUSH {0} a b c d e f g h i"));
  const std::string pop = bench.with_queue("BLPOP {0} low 0.01");
  CHECK(bench.producer.ask(pop, 10).ends_with(" a"));
  CHECK(bench.producer.ask(pop, 100).empty());
  bench.run(200);
  CHECK(bench.producer.received().ends_with(" b"));
}

TEST_CASE("permits: a node defers at most 16 commands per queue", "[server]") {
  PermitBench bench(1);
  const size_t node = GENERATE(0, 2);
  bench.blocked(1);
  bench.world.isolate(1);
  bench.producer.ask(bench.with_queue("RPUSH {0} first"), 10);
  const std::string pop = bench.with_queue("BLPOP {0} 0");
  std::deque<InlineClient> deferred;
  for (int i = 0; i < 16; ++i) CHECK(deferred.emplace_back(bench, node).ask(pop, 3).empty());
  CHECK(has(InlineClient(bench, node).ask(pop, 20), "first"));
  for (InlineClient& client : deferred) CHECK(client.received().empty());
  bench.producer.ask(bench.with_queue("RPUSH {0} second"), 400);
  CHECK(has(deferred.front().received(), "second"));
}

TEST_CASE("permits: a busy queue keeps most of its throughput", "[server]") {
  PermitBench ordered(1);
  PermitBench racing(1);
  const std::string_view pop = "BLPOP other {0} 0";
  const std::string_view poll = "LPOP {0}";  // needs no permit
  for (const int jobs : {20, 100}) {
    CAPTURE(jobs);
    CHECK(jobs_done(ordered, pop, jobs) > jobs_done(racing, poll, jobs) / 2);
  }
  // Single permits reach an eighth.
  CHECK(jobs_done(ordered, pop, 8) > jobs_done(racing, poll, 8) / 3);
  // Without a backlog each job needs a permit, which takes less than two round trips of 2 ms.
  CHECK(jobs_done(ordered, pop, 4) > 150 / 4);
}

TEST_CASE("permits: a window serves the earliest clients that are still there", "[server]") {
  PermitBench bench(GENERATE(1, 8));
  const auto [pop, add, count] = GENERATE(table<std::string, std::string, size_t>(
      {{"BLPOP {0} 0", "'RPUSH', KEYS[1]", 1},
       {"BLPOP other {0} 0", "'RPUSH', KEYS[1]", 1},
       {"XREADGROUP GROUP g c COUNT 2 BLOCK 0 STREAMS {0} >", "'XADD', KEYS[1], '*', 'f'", 2}}));
  CAPTURE(pop);
  if (count == 2) bench.producer.ask(bench.with_queue("XGROUP CREATE {0} g $ MKSTREAM"));
  const auto push = [&bench, call = add, each = count](size_t clients, int wait_ms) {
    bench.producer.ask(fmt::format("EVAL \"for i = 1, {} do redis.call({}, 'job') end\" 1 {}",
                                   clients * each, call, bench.queue),
                       wait_ms);
    std::string served;
    for (InlineClient& client : bench.clients) served += has(client.received(), "job") ? 'x' : '.';
    return served;
  };
  for (size_t i = 0; i < 48; ++i) bench.blocked(i % 3, pop);
  CHECK(push(20, 500) == std::string(20, 'x') + std::string(28, '.'));
  // Single permits would take longer.
  CHECK(push(16, has(pop, "other") ? 40 : 10).substr(20) == "xxxxxxxxxxxxxxxx............");
  bench.clients[37].hang_up();
  bench.clients[41].hang_up();
  CHECK(push(5, 100).substr(36) == "x.xxx.x.....");
  // A silent node's element is kept for it at first.
  bench.world.isolate(1);
  if (has(pop, "other")) return;  // that node may lead the other key
  CHECK(push(3, 100).substr(43) == ".xx..");
}

TEST_CASE("permits: no worker of a busy queue starves", "[server]") {
  fails_with("permits: a poll counts as a pop");
  PermitBench bench(8);
  const std::string pop = "BLMOVE {0} other LEFT LEFT 0";
  for (size_t i = 0; i < 9; ++i) bench.blocked(i % 3, pop);
  bench.producer.send(bench.with_queue("RPUSH {0} job job job job"));
  std::vector<int> waited_ms(bench.clients.size());
  for (int ms = 0; ms < 1'500; ++ms) {
    bench.run(1);
    for (size_t i = 0; i < waited_ms.size(); ++i) {
      REQUIRE(++waited_ms[i] < 250);
      if (!has(bench.clients[i].received(), "job")) continue;
      waited_ms[i] = 0;
      bench.clients[i].send(bench.with_queue("RPUSH {0} job;" + pop));
    }
  }
}

TEST_CASE("permits: the order survives a failover", "[server]") {
  PermitBench bench(1);
  for (const size_t node : {2, 1, 1, 2}) bench.blocked(node);
  bench.world.isolate(0);
  bench.run(8'000);
  InlineClient(bench, 1).ask(bench.with_queue("RPUSH {0} e0 e1 e2 e3"));
  for (size_t i = 0; i < bench.clients.size(); ++i) {
    CHECK_THAT(bench.clients[i].received(), Catch::Contains(fmt::format("e{}", i)));
  }
}

}  // namespace quoris::server::permits_test
