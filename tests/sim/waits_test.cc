// Clients that wait for a key whose primary is another node.
#include <fmt/format.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <deque>
#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/slot.h"
#include "sim/clients/asker.h"
#include "sim/world.h"
#include "tests/sim/wait_bench.h"

namespace quoris::sim {

TEST_CASE("waits: whenever a wait is ended, the element is given or stays", "[sim]") {
  WaitBench bench;
  const std::string key = bench.far_key();
  const std::string id = bench.ask(bench.waiter, "CLIENT ID").substr(1);
  const std::string unblock = "CLIENT UNBLOCK " + id.substr(0, id.find('\r'));
  int given = 0;
  int kept = 0;
  // From before the other node has heard of the element until the client has it.
  for (uint64_t after_us = 0; after_us <= 3 * kUsPerMs; after_us += 50) {
    REQUIRE(bench.ask(bench.waiter, "BLPOP " + key + " 0").empty());
    bench.elsewhere.send("RPUSH " + key + " element");
    bench.run(after_us);
    bench.ask(bench.beside, unblock);
    const bool is_given = bench.waiter.received.find("element") != std::string::npos;
    const std::string left = bench.ask(bench.elsewhere, "LRANGE " + key + " 0 -1");
    const bool is_kept = left.find("element") != std::string::npos;
    INFO("after " << after_us << " us: " << bench.waiter.received << ", and there is " << left);
    CHECK(is_given != is_kept);
    given += is_given ? 1 : 0;
    kept += is_kept ? 1 : 0;
    bench.ask(bench.elsewhere, "DEL " + key);
  }
  CHECK(given > 0);
  CHECK(kept > 0);
}

TEST_CASE("waits: one that begins while the key is filled is served behind the others", "[sim]") {
  WaitBench bench;
  const std::string key = bench.far_key();
  int waited = 0;
  for (uint64_t after_us = 0; after_us <= 2 * kUsPerMs; after_us += 20) {
    REQUIRE(bench.ask(bench.waiter, "BLPOP " + key + " 0").empty());
    REQUIRE(bench.ask(bench.second, "BLPOP " + key + " 0").empty());
    bench.third.received.clear();
    bench.third.send("BLPOP " + key + " 0");
    bench.run(after_us);
    REQUIRE(bench.ask(bench.beside, "RPUSH " + key + " a b c") == ":3\r\n");
    CAPTURE(after_us, bench.waiter.received, bench.second.received, bench.third.received);
    if (got(bench.third, "a")) continue;  // it came behind the RPUSH, and had not to wait
    ++waited;
    CHECK((got(bench.waiter, "a") && got(bench.second, "b") && got(bench.third, "c")));
  }
  CHECK(waited > 50);
}

TEST_CASE("waits: one that asks for another key is not overtaken meanwhile", "[sim]") {
  WaitBench bench;
  const std::string key = bench.far_key();
  const std::string other = "{" + key + "}other";
  for (uint64_t after_us = 0; after_us <= 2 * kUsPerMs; after_us += 20) {
    REQUIRE(bench.ask(bench.waiter, fmt::format("BLPOP {} {} 0", other, key)).empty());
    REQUIRE(bench.ask(bench.second, "BLPOP " + key + " 0").empty());
    // The first one asks for that in vain.
    bench.elsewhere.send(fmt::format("MULTI\r\nRPUSH {0} x\r\nDEL {0}\r\nEXEC", other));
    bench.run(after_us);
    bench.ask(bench.beside, "RPUSH " + key + " a b");
    CAPTURE(after_us, bench.waiter.received, bench.second.received);
    CHECK((got(bench.waiter, "a") && got(bench.second, "b")));
  }
}

TEST_CASE("waits: when the first one leaves, the next one is served at once", "[sim]") {
  WaitBench bench;
  const std::string key = bench.far_key();
  const std::string other = "{" + key + "}other";
  const bool is_closed = GENERATE(false, true);
  for (uint64_t after_us = 0; after_us <= 2 * kUsPerMs; after_us += 20) {
    bench.waiter.connect(0);
    bench.run(10 * kUsPerMs);
    const std::string id =
        std::to_string(std::stoll(bench.ask(bench.waiter, "CLIENT ID").substr(1)));
    REQUIRE(bench.ask(bench.waiter, fmt::format("BLPOP {} {} 0", other, key)).empty());
    REQUIRE(bench.ask(bench.second, "BLPOP " + key + " 0").empty());
    bench.elsewhere.send(
        fmt::format("MULTI\r\nRPUSH {0} x\r\nDEL {0}\r\nRPUSH {1} a b\r\nEXEC", other, key));
    bench.run(after_us);
    bench.ask(bench.beside, (is_closed ? "CLIENT KILL ID " : "CLIENT UNBLOCK ") + id);
    CAPTURE(is_closed, after_us, bench.second.received);
    CHECK((got(bench.second, "a") || got(bench.second, "b")));
    bench.ask(bench.beside, "DEL " + key);
  }
}

TEST_CASE("waits: one at ALL that lacks a copy holds up nobody behind it", "[sim]") {
  WaitBench bench;
  const std::string key = bench.far_key();
  REQUIRE(bench.ask(bench.waiter, "CONSISTENCY ALL") == "+OK\r\n");
  REQUIRE(bench.ask(bench.waiter, "BLPOP " + key + " 0").empty());
  REQUIRE(bench.ask(bench.second, "BLPOP " + key + " 0").empty());
  bench.world.machine(2).pause();
  bench.run(3 * kUsPerSecond);
  bench.ask(bench.beside, "RPUSH " + key + " a");
  bench.run(kUsPerSecond);
  CHECK(got(bench.second, "a"));
  CHECK(bench.waiter.received.empty());
}

TEST_CASE("waits: a queue of clients that can't be served costs one retry each per poll", "[sim]") {
  constexpr uint64_t kClients = 50;
  WaitBench bench;
  const std::string key = bench.far_key();
  std::deque<Asker> crowd;
  while (crowd.size() < kClients) {
    crowd.emplace_back(bench.world, fmt::format("10.9.1.{}", crowd.size()))
        .ask(0, "CONSISTENCY ALL\r\nBLPOP " + key + " 0");
  }
  bench.run(kUsPerSecond);
  bench.world.machine(2).pause();
  bench.run(3 * kUsPerSecond);
  bench.ask(bench.beside, "RPUSH " + key + " a");
  bench.run(2 * kUsPerSecond);
  const auto refusals = [&] {
    const std::string info = bench.ask(bench.beside, "INFO consistency");
    const size_t at = info.find("refused=", info.find("consistency_writes_all:"));
    return std::stoull(info.substr(info.find('=', at) + 1));
  };
  const uint64_t before = refusals();
  bench.run(10 * kUsPerSecond);
  const uint64_t retries = refusals() - before;
  CHECK(retries >= 9 * kClients);
  CHECK(retries <= 11 * kClients);
}

TEST_CASE("waits: a client that needs a partition without a quorum starves nobody", "[sim]") {
  const bool stops_sequencer = GENERATE(false, true);
  CAPTURE(stops_sequencer);
  WaitBench bench(5);
  // The empty key is in the sequencer's partition.
  const auto sequencer_replicas = bench.partition_of("").replicas;
  std::vector<size_t> victims;
  size_t survivor = 0;
  for (size_t machine = 0; machine < 5; ++machine) {
    const bool is_replica = topology::contains(sequencer_replicas, bench.number_of(machine));
    if (is_replica == stops_sequencer && victims.size() < 2) {
      victims.push_back(machine);
    } else {
      survivor = machine;
    }
  }
  for (Asker* client : {&bench.waiter, &bench.beside, &bench.second, &bench.third}) {
    client->connect(survivor);
  }
  bench.run(10 * kUsPerMs);
  const auto key_losing = [&](ptrdiff_t replicas) {
    return bench.find_key([&](const topology::Partition& partition) {
      return replicas == std::ranges::count_if(victims, [&](size_t machine) {
               return topology::contains(partition.replicas, bench.number_of(machine));
             });
    });
  };
  const std::string key = key_losing(0);
  const std::string other = key_losing(stops_sequencer ? 1 : 2);
  const std::string pop_either = fmt::format("BLPOP {} {} 0", key, other);
  REQUIRE(bench.ask(bench.waiter, pop_either).empty());
  std::deque<Asker> crowd;
  while (crowd.size() < 5) {
    crowd.emplace_back(bench.world, fmt::format("10.9.1.{}", crowd.size()))
        .ask(survivor, pop_either);
  }
  bench.run(kUsPerSecond);
  for (const size_t machine : victims) bench.world.machine(machine).pause();
  bench.run(6 * kUsPerSecond);

  REQUIRE(bench.ask(bench.second, "BLPOP " + key + " 0").empty());
  bench.ask(bench.beside, "RPUSH " + key + " a");
  bench.run(10 * kUsPerSecond);
  CHECK(got(bench.second, "a"));

  // Only the first element waits for the first client's retry to fail.
  REQUIRE(bench.ask(bench.third, "BLPOP " + key + " 0").empty());
  bench.ask(bench.beside, "RPUSH " + key + " b");
  CHECK(got(bench.third, "b"));

  for (const size_t machine : victims) bench.world.machine(machine).resume();
  bench.run(10 * kUsPerSecond);
  CAPTURE(bench.waiter.received);
  CHECK(bench.waiter.received.empty());
  bench.ask(bench.beside, "RPUSH " + key + " c");
  bench.run(100 * kUsPerMs);
  CHECK(got(bench.waiter, "c"));
}

TEST_CASE("waits: a client that waits outlives a primary that falls silent", "[sim]") {
  WaitBench bench;
  const std::string key = bench.far_key();
  REQUIRE(bench.ask(bench.waiter, "BLPOP " + key + " 0").empty());
  bench.world.machine(1).pause();
  bench.run(5 * kUsPerSecond);
  CHECK(bench.waiter.received.empty());
  bench.ask(bench.beside, "RPUSH " + key + " a");
  CHECK(got(bench.waiter, "a"));
}

TEST_CASE("waits: a new primary learns of a wait without the periodic poll", "[sim]") {
  WaitBench bench;
  const std::string key = bench.far_key();
  REQUIRE(bench.ask(bench.waiter, "BLPOP " + key + " 0").empty());
  bench.world.machine(1).stop_cleanly();
  bench.run(100 * kUsPerMs);
  REQUIRE(bench.ask(bench.beside, "RPUSH " + key + " a") == ":1\r\n");
  CHECK(got(bench.waiter, "a"));
}

TEST_CASE("waits: a look that gets no answer holds up neither timeout nor connection", "[sim]") {
  WaitBench bench;
  const std::string key = bench.far_key();
  REQUIRE(bench.ask(bench.waiter, "BLPOP " + key + " 1.2").empty());
  bench.run(900 * kUsPerMs);
  bench.world.machine(1).pause();
  bench.run(300 * kUsPerMs);
  CHECK(bench.waiter.received == "*-1\r\n");
  CHECK(bench.ask(bench.waiter, "CONSISTENCY ANY SET " + key + " value") == "+OK\r\n");
}

}  // namespace quoris::sim
