// Messages skip the nodes without subscribers, but never a confirmed subscription.
#include "routing/messages/message_filter.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "persistence/commit_mark.h"
#include "persistence/paths.h"
#include "routing/shared_data.h"
#include "tests/fails_with.h"
#include "tests/sim/runs.h"
#include "tests/sim/wait_bench.h"

namespace quoris::sim::message_filter_test {
namespace {

// `elsewhere` publishes at the second node, which holds its leases from the start.
struct Bench : WaitBench {
  Bench() { ask(elsewhere, "PUBLISH first message"); }

  void delay(size_t from, size_t to, uint64_t ms) {
    world.network().set_quality(world.machine(from).host(), world.machine(to).host(),
                                {.latency_us = ms * kUsPerMs, .jitter_us = 0});
  }

  // Returns the milliseconds until the client has received the text.
  uint64_t await(const Asker& client, const std::string& text) {
    uint64_t ms = 0;
    for (; client.received.find(text) == std::string::npos; ++ms) {
      if (ms == 3'000) FAIL("no " << text << " in " << client.received.substr(0, 200));
      run(kUsPerMs);
    }
    return ms;
  }

  // Returns how often a message crosses the network, not counting its way from the client.
  uint64_t copies_of(const std::string& publish) {
    constexpr size_t kBytes = 50'000;
    const uint64_t before = world.network().figures().bytes;
    ask(elsewhere, publish + " " + std::string(kBytes, 'm'));
    return (world.network().figures().bytes - before) / kBytes - 1;
  }
};

}  // namespace

TEST_CASE("message filter: a message goes only to nodes with a matching subscriber", "[sim]") {
  Bench bench;
  bench.run(3 * server::MessageFilter::kLeaseUs);
  CHECK(bench.copies_of("PUBLISH news") == 0);
  bench.ask(bench.waiter, "SUBSCRIBE news\r\nPSUBSCRIBE room:*\r\nSSUBSCRIBE shard");
  for (const char* const heard : {"PUBLISH news", "PUBLISH room:1", "SPUBLISH shard"}) {
    CHECK(bench.copies_of(heard) == 2);
  }
  for (const char* const unheard : {"SPUBLISH news", "SPUBLISH room:1", "PUBLISH shard"}) {
    CHECK(bench.copies_of(unheard) == 0);
  }
  bench.ask(bench.waiter, "UNSUBSCRIBE");
  CHECK(bench.copies_of("PUBLISH news") == 0);

  const std::string pattern = "new" + std::string(server::SharedTable::kKeyBytesMax, '*');
  bench.ask(bench.waiter,
            fmt::format("*2\r\n$10\r\nPSUBSCRIBE\r\n${}\r\n{}", pattern.size(), pattern));
  bench.ask(bench.elsewhere, "PUBLISH news long");
  CHECK(got(bench.waiter, "long"));
  bench.ask(bench.waiter, "PUNSUBSCRIBE");
  CHECK(bench.copies_of("PUBLISH news") == 0);
}

TEST_CASE("message filter: a confirmed subscription gets the next message", "[sim]") {
  fails_with("messages: a subscription is confirmed at once");
  Bench bench;
  bench.delay(0, 1, 30);
  std::string pipeline;
  for (int i = 0; i < 50; ++i) pipeline += fmt::format("SUBSCRIBE {0}\r\nUNSUBSCRIBE {0}\r\n", i);
  for (const std::string& commands : std::vector<std::string>{
           "SUBSCRIBE news", pipeline + "SUBSCRIBE news", "MULTI\r\nSUBSCRIBE news\r\nEXEC",
           "MULTI\r\nSET a 1\r\nSUBSCRIBE news\r\nEXEC"}) {
    bench.waiter.connect(0);
    bench.run(100 * kUsPerMs);
    bench.waiter.received.clear();
    bench.waiter.send(commands);
    CHECK(bench.await(bench.waiter, "news") < 100);
    bench.ask(bench.elsewhere, "PUBLISH news hello");
    CHECK(got(bench.waiter, "hello"));
  }
}

TEST_CASE("message filter: a write behind SUBSCRIBE raises its event", "[sim]") {
  Bench bench;
  bench.waiter.send("HELLO 3\r\nCONFIG SET notify-keyspace-events EA");
  bench.await(bench.waiter, "+OK");
  bench.ask(bench.waiter, "SUBSCRIBE __keyevent@0__:set\r\nSET " + bench.far_key() + " 1");
  CHECK(bench.waiter.received.find("message") != std::string::npos);
}

TEST_CASE("message filter: a publisher that hears nothing delays SUBSCRIBE for one lease",
          "[sim]") {
  fails_with("messages: a filter lease never expires");
  Bench bench;
  bench.world.machine(1).pause();
  bench.delay(0, 1, 5'000);
  bench.waiter.send("SUBSCRIBE news");
  CHECK(bench.await(bench.waiter, "news") < 1'300);
  Machine& publisher = bench.world.machine(1);
  CHECK_FALSE(publisher.node()->shared_data()->message_filter().may_skip(
      bench.number_of(0), {.name = "news"}, publisher.clock().monotonic_ns() / kNsPerUs));
}

TEST_CASE("message filter: a restarted node honours the leases of its last process", "[sim]") {
  Bench bench;
  bench.world.machine(1).pause();
  bench.world.machine(0).kill();
  bench.run(kUsPerMs);
  bench.world.machine(0).start();
  bench.run(300 * kUsPerMs);
  REQUIRE(bench.world.machine(0).node()->shared_data() != nullptr);
  bench.waiter.ask(0, "SUBSCRIBE news");
  CHECK(bench.await(bench.waiter, "news") > 700);
}

TEST_CASE("message filter: a restarted node waits for publishers that its map lacks", "[sim]") {
  fails_with("messages: a stale map names all publishers");
  World world({.seed = 1,
               .nodes = 3,
               .is_cluster = true,
               .shares_data = true,
               .settings = {{"protected-mode", "no"}}});
  const auto run = [&](uint64_t ms) { world.queue().run_until(world.now_us() + ms * kUsPerMs); };
  Machine& founder = world.machine(0);
  Machine& newcomer = world.machine(1);
  const auto skips_founder = [&] {
    return newcomer.node()->shared_data()->message_filter().may_skip(
        founder.member()->number(), {.name = "news"}, newcomer.clock().monotonic_ns() / kNsPerUs);
  };
  founder.deploy();
  run(5'000);
  newcomer.deploy();
  world.machine(2).deploy();
  run(700);
  Asker publisher(world, "10.9.0.1");
  publisher.ask(1, "PUBLISH first message");
  run(50);

  // The founder has not yet stored that the joins are committed, and loses its mark of that.
  newcomer.pause();
  world.machine(2).pause();
  founder.kill();
  REQUIRE(
      founder.disk().remove(persistence::join(Machine::kDirectory, persistence::kRaftCommitName)));
  run(1);
  founder.start();
  run(100);
  REQUIRE(founder.member()->map().members.size() == 1);
  REQUIRE(skips_founder());

  Asker subscriber(world, "10.9.0.2");
  subscriber.ask(0, "SUBSCRIBE news");
  for (int ms = 0; ms < 1'300 && subscriber.received.empty(); ++ms) run(1);
  REQUIRE(subscriber.received.find("news") != std::string::npos);
  CHECK_FALSE(skips_founder());
}

TEST_CASE("message filter: messages keep their order through a skipped node", "[sim]") {
  Bench bench;
  const auto led_by = [&bench](size_t machine) {
    return bench.find_key(
        [&](const auto& one) { return one.primary.node == bench.number_of(machine); });
  };
  bench.ask(bench.waiter, "SUBSCRIBE news");
  bench.delay(1, 0, 30);
  // The third node publishes the last message. The second node skips it with both others.
  bench.elsewhere.send("PUBLISH news earlier\r\nPUBLISH unheard x\r\nMULTI\r\nSET " + led_by(2) +
                       " 1\r\nPUBLISH news later\r\nEXEC");
  CHECK(bench.await(bench.waiter, "later") < 40);
  CHECK(bench.waiter.received.find("earlier") < bench.waiter.received.find("later"));
}

TEST_CASE("message filter: the search finds a subscription that a publisher overlooks", "[sim]") {
  check_fails_only_with(
      {{"messages: a subscription is confirmed at once"}},
      options_of({"--search", "--scenario", "visitors", "--nodes", "3", "--time", "10s"}),
      {.checker = "visitors"});
}

}  // namespace quoris::sim::message_filter_test
