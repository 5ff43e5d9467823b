// Many clients that repeat the same BRPOP on queues in several partitions.
#include "server/routing/worker_pools.h"

#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server {

TEST_CASE("worker pools: only clients that came before an attempt share it", "[server]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  WorkerPools pools(machine.node().runtime());
  WorkerPools::Pool& pool = pools.join("pool");
  pool.blocked = 100;
  pool.attempts = 1;
  std::string resumed;
  for (uint64_t ticket = 1; ticket <= 9; ++ticket) {
    std::function<void()>* const resume = pools.enqueue(pool, ticket);
    REQUIRE(resume != nullptr);
    *resume = [&, ticket] {
      ++(pool.shared_answer != nullptr ? pool.blocked : pool.attempts);
      resumed += fmt::format("{}{} ", pool.shared_answer != nullptr ? "blocks" : "asks", ticket);
    };
  }
  const auto after = [&](const BlockingAnswer* answer, uint64_t last_ticket) {
    pools.end_attempt(pool, answer, last_ticket);
    machine.advance_ms(200);
    return std::exchange(resumed, {});
  };
  BlockingAnswer answer;
  answer.waits = true;
  CHECK(after(&answer, 2) == "blocks1 blocks2 asks3 ");
  answer.waits = false;
  CHECK(after(&answer, 9) == "asks4 asks5 ");
  CHECK(after(nullptr, 9) == "asks6 asks7 asks8 asks9 ");
}

TEST_CASE("worker pools: idle workers cost few requests, and are served in order", "[server]") {
  constexpr size_t kWorkers = 120;
  ThreeMembers members;
  DurableMachine& machine = members.machine(0);
  const std::array queues = {members.key_led_by(1), members.key_led_by(2)};
  REQUIRE(members.ask(0, {"SINTER", queues[0], queues[1]}) == "*0\r\n");
  const uint64_t& requests = machine.node()
                                 .runtime()
                                 .stats()
                                 .levels.at({.level = Level::quorum, .is_write = true})
                                 .answered;
  std::vector<DurableMachine::Client> workers;
  while (workers.size() < kWorkers) {
    machine.send(workers.emplace_back(machine.connect()), {"BLPOP", queues[0], queues[1], "3"});
    members.run(1);
  }
  const uint64_t last_sent_ms = members.now_ms();
  members.run(200);
  CHECK(machine.node().connections().clients().blocked_count() == kWorkers);
  CHECK(requests < kWorkers / 4);

  // Each job is served at once, also when the pool has become small.
  for (size_t i = 0; i + 1 < kWorkers; ++i) {
    const std::string job = fmt::format("job{}.", i);
    DurableMachine::Client producer = members.machine(1).connect();
    members.machine(1).send(producer, {"RPUSH", queues[i % 3 % 2], job});
    CAPTURE(i);
    for (int ms = 0; ms < 60 && workers[i].record->received.empty(); ++ms) members.run(1);
    REQUIRE(has(workers[i].received(), job));
  }
  REQUIRE(members.run_until([&] { return !workers.back().record->received.empty(); }));
  CHECK(workers.back().received() == "*-1\r\n");
  CHECK(members.now_ms() - last_sent_ms >= 2'999);
  CHECK(members.now_ms() - last_sent_ms < 3'030);
}

TEST_CASE("worker pools: a queued client that hangs up takes no job", "[server]") {
  constexpr size_t kWorkers = 20;
  ThreeMembers members;
  DurableMachine& machine = members.machine(0);
  const std::array queues = {members.key_led_by(1), members.key_led_by(2)};
  REQUIRE(members.ask(0, {"SINTER", queues[0], queues[1]}) == "*0\r\n");
  std::vector<DurableMachine::Client> workers;
  const auto add_worker = [&] {
    machine.send(workers.emplace_back(machine.connect()), {"BLPOP", queues[0], queues[1], "0"});
  };
  while (workers.size() < kWorkers) add_worker();
  const Clients& clients = machine.node().connections().clients();
  REQUIRE(members.run_until([&] { return clients.blocked_count() == kWorkers; }));

  // The pool pauses after its last attempt, so this worker is queued.
  add_worker();
  machine.send(workers.back(), {"SET", "behind", "1"});
  machine.turn();
  REQUIRE(workers.back().handler->on_end());
  const std::string push =
      fmt::format("for i = 0, {} do redis.call('RPUSH', KEYS[1], i) end return 1", kWorkers);
  REQUIRE(members.ask(1, {"EVAL", push, "1", queues[0]}) == ":1\r\n");
  REQUIRE(members.run_until(
      [&] { return workers.back().record->closed_after_write && clients.blocked_count() == 0; }));
  CHECK(members.ask(0, {"LLEN", queues[0]}) == ":1\r\n");
  CHECK(members.ask(0, {"EXISTS", "behind"}) == ":0\r\n");
}

}  // namespace quoris::server
