// Many clients that repeat the same BRPOP on queues in several partitions.
#include "routing/blocking/worker_pools.h"

#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::worker_pools_test {
namespace {

// Workers at the first node, and a queue at each of the other two.
class BlockedPool : public ThreeMembers {
 public:
  static constexpr size_t kWorkers = 20;

  BlockedPool() { REQUIRE(ask(0, {"SINTER", queues[0], queues[1]}) == "*0\r\n"); }

  DurableMachine::Client& add_worker(std::initializer_list<std::string_view> command) {
    machine(0).send(workers_.emplace_back(machine(0).connect()), command);
    return workers_.back();
  }

  void block(std::initializer_list<std::string_view> command) {
    while (workers_.size() < kWorkers) add_worker(command);
    await_blocked(kWorkers);
  }

  // Atomically pushes kWorkers + 1 jobs to one or two queues, and waits until no worker is blocked.
  void push_jobs(const std::vector<std::string>& keys) {
    const std::string push = fmt::format(
        "for _, key in ipairs(KEYS) do for i = 0, {} do redis.call('RPUSH', key, i) end end",
        kWorkers);
    REQUIRE(ask(1, {"EVAL", push, std::to_string(keys.size()), keys.front(), keys.back()}) ==
            "$-1\r\n");
    await_blocked(0);
  }

  const std::array<std::string, 2> queues = {key_led_by(1), key_led_by(2)};

 private:
  void await_blocked(size_t count) {
    const Clients& clients = machine(0).node().connections().clients();
    REQUIRE(run_until([&] { return clients.blocked_count() == count; }));
  }

  std::vector<DurableMachine::Client> workers_;
};

}  // namespace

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
  fails_with("server: a worker that has hung up pops");
  BlockedPool pool;
  const auto& [first, second] = pool.queues;
  pool.block({"BLPOP", first, second, "0"});

  // The pool pauses after its last attempt, so this worker is queued.
  DurableMachine::Client& worker = pool.add_worker({"BLPOP", first, second, "0"});
  pool.machine(0).send(worker, {"SET", "behind", "1"});
  pool.machine(0).turn();
  REQUIRE(worker.handler->on_end());
  pool.push_jobs({first});
  REQUIRE(pool.run_until([&] { return worker.record->closed_after_write; }));
  CHECK(pool.ask(0, {"LLEN", first}) == ":1\r\n");
  CHECK(pool.ask(0, {"EXISTS", "behind"}) == ":0\r\n");
}

TEST_CASE("worker pools: workers prefer the queue that they name first", "[server]") {
  fails_with("server: a pool ignores the priority of keys");
  BlockedPool pool;
  const auto& [first, second] = pool.queues;
  pool.block({"BLPOP", first, second, "0"});
  pool.run(200);
  // The workers hear of the second queue's jobs sooner.
  auto& world = pool.world;
  world.network().set_quality(world.node(1).host(), world.node(0).host(), {.latency_us = 20'000});
  pool.push_jobs({first, second});
  CHECK(pool.ask(0, {"LLEN", first}) == ":1\r\n");
}

TEST_CASE("worker pools: BLMOVE reaches a destination in another partition", "[server]") {
  fails_with("server: a pool retries BLMOVE in one partition");
  BlockedPool pool;
  const auto& [source, destination] = pool.queues;
  pool.block({"BLMOVE", source, destination, "LEFT", "RIGHT", "0"});
  pool.push_jobs({source});
  CHECK(pool.ask(0, {"LLEN", destination}) == fmt::format(":{}\r\n", BlockedPool::kWorkers));
}

}  // namespace quoris::server::worker_pools_test
