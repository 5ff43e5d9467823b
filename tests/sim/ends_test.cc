// Nodes of a cluster that stop, or whose disk fails, while clients count on all of them.
#include <fmt/format.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/member/member.h"
#include "monitoring/readiness.h"
#include "sim/clients/asker.h"
#include "sim/world.h"

namespace quoris::sim {
namespace {

constexpr size_t kNodes = 3;
constexpr size_t kKeys = 20;               // of each client
constexpr uint64_t kPaceUs = 5'000;        // of clients: faster ones take only longer to simulate
constexpr uint64_t kFailoverUs = 500'000;  // at least

// Counts in keys of its own, one after the other. When its connection ends it goes to the next node
// and sends again what was not answered.
class Counter {
 public:
  Counter(World& world, size_t number)
      : world_(world),
        asker_(world, fmt::format("10.9.1.{}", number + 1)),
        number_(number),
        machine_(number % kNodes) {}

  void look() {
    // An answer may be followed by the connection's end.
    if (!asker_.received.ends_with("\r\n")) {
      if (asker_.closed || !asker_.received.empty()) go_on_elsewhere();
      return;
    }
    longest_us = std::max(longest_us, world_.now_us() - asked_us_);
    if (asker_.received.starts_with(':')) {
      ++answered[key()];
    } else {
      errors.push_back(asker_.received);
    }
    ++next_;
    asked_us_ = world_.now_us();
    if (asker_.closed) return go_on_elsewhere();
    send();
  }

  void begin() {
    asker_.connect(machine_);
    asked_us_ = world_.now_us();
    send();
  }

  // Of the request that is under way.
  [[nodiscard]] std::string key() const { return fmt::format("c{}:{}", number_, next_ % kKeys); }

  std::map<std::string, int> answered;
  std::vector<std::string> errors;
  uint64_t longest_us = 0;

 private:
  void send() {
    asker_.received.clear();
    asker_.send("INCR " + key());
  }

  void go_on_elsewhere() {
    machine_ = (machine_ + 1) % kNodes;
    asker_.connect(machine_);
    send();
  }

  World& world_;
  Asker asker_;
  size_t number_;
  size_t machine_;
  size_t next_ = 0;
  uint64_t asked_us_ = 0;
};

class Trio {
 public:
  explicit Trio(uint64_t seed, uint16_t partitions = 32)
      : world({.seed = seed,
               .nodes = kNodes,
               .is_cluster = true,
               .shares_data = true,
               .settings = {{"protected-mode", "no"}, {"save", ""}},
               .partitions = partitions}) {
    world.start();
    for (size_t i = 0; i < kNodes; ++i) {
      until([&] { return is_ready(i) && (partitions == 1 || leads(i) > 0); }, "it has its share");
    }
    for (size_t i = 0; i < 2 * kNodes; ++i) {
      counters.push_back(std::make_unique<Counter>(world, i));
      counters.back()->begin();
    }
    run(100 * kUsPerMs);
  }

  void run(uint64_t us) {
    const uint64_t end_us = world.now_us() + us;
    while (world.now_us() < end_us) {
      world.queue().run_until(world.now_us() + kPaceUs);
      for (const auto& counter : counters) counter->look();
    }
  }

  template <class Holds>
  void until(const Holds& holds, const char* what, uint64_t within_us = 20 * kUsPerSecond) {
    const uint64_t end_us = world.now_us() + within_us;
    while (!holds()) {
      INFO(what);
      REQUIRE(world.now_us() < end_us);
      run(10 * kUsPerMs);
    }
  }

  bool is_ready(size_t index) {
    Machine& machine = world.machine(index);
    return machine.is_serving() && server::why_not_ready(machine.node()->modules()).empty();
  }

  // As fast as a platform can: the process starts at once, and this returns once it is ready.
  void restart(size_t index) {
    Machine& machine = world.machine(index);
    machine.stop_cleanly();
    until([&] { return machine.state() == Machine::State::idle; }, "it ends");
    machine.start();
    until([&] { return is_ready(index); }, "it is ready");
  }

  // Partitions, by the map of a node that serves.
  size_t leads(size_t machine) {
    for (size_t i = 0; i < kNodes; ++i) {
      member::Member* const seen_by = world.machine(i).member();
      member::Member* const node = world.machine(machine).member();
      if (i == machine || seen_by == nullptr || node == nullptr || !seen_by->has_lease()) continue;
      const auto& partitions = seen_by->map().partitions;
      return static_cast<size_t>(std::ranges::count_if(partitions, [&](const auto& partition) {
        return partition.primary.node == node->number();
      }));
    }
    return 0;
  }

  // What clients were told is what there is, and nobody was told of an error.
  void check_counts() {
    Asker reader(world, "10.9.2.1");
    reader.connect(0);
    for (const auto& counter : counters) {
      CHECK(counter->errors == std::vector<std::string>());
      CHECK(counter->answered.size() == kKeys);
      for (const auto& [key, count] : counter->answered) {
        reader.received.clear();
        reader.send("GET " + key);
        world.queue().run_until(world.now_us() + 100 * kUsPerMs);
        const std::string value = reader.received.substr(reader.received.find('\n') + 1);
        INFO(key << " was counted to " << count << ", and is " << value);
        const bool may_be_more = key == counter->key();
        const bool is_right = value == fmt::format("{}\r\n", count) ||
                              (may_be_more && value == fmt::format("{}\r\n", count + 1));
        CHECK(is_right);
      }
    }
  }

  [[nodiscard]] uint64_t longest_us() const {
    uint64_t longest = 0;
    for (const auto& counter : counters) longest = std::max(longest, counter->longest_us);
    return longest;
  }

  World world;
  std::vector<std::unique_ptr<Counter>> counters;
};

}  // namespace

TEST_CASE("ends: nodes restart one after the other, and no client gets an error", "[sim]") {
  Trio trio(GENERATE(1, 2));
  for (size_t machine = 0; machine < kNodes; ++machine) {
    const uint64_t lives = trio.world.machine(machine).lives();
    trio.world.machine(machine).stop_cleanly();
    trio.until([&] { return trio.world.machine(machine).lives() > lives; }, "it starts again");
    trio.until([&] { return trio.leads(machine) > 0; }, "it leads again");
    trio.run(500 * kUsPerMs);
  }
  CHECK(trio.longest_us() < kFailoverUs / 5);
  trio.check_counts();
}

// A node that has just started doesn't know the earlier primaries, and waits out their leases. That
// wait began with its start, and must not begin again with the transfer.
TEST_CASE("ends: a node takes over quickly just after its start", "[sim]") {
  Trio trio(1, 1);
  for (size_t machine = 0; machine < kNodes; ++machine) trio.restart(machine);
  CHECK(trio.longest_us() < kFailoverUs * 9 / 10);
  trio.check_counts();
}

// The node was away for so long that the others call it only once a second.
TEST_CASE("ends: a failover just after another node's restart takes no longer", "[sim]") {
  Trio trio(4, 1);
  size_t primary = 0;
  while (trio.leads(primary) == 0) ++primary;
  Machine& restarted = trio.world.machine((primary + 1) % kNodes);
  restarted.kill();
  trio.run(2 * kUsPerSecond);
  restarted.start();
  trio.run(250 * kUsPerMs);
  trio.world.machine(primary).kill();
  trio.run(1'500 * kUsPerMs);
  CHECK(trio.longest_us() > kFailoverUs / 2);
  CHECK(trio.longest_us() < 2 * kFailoverUs + 50 * kUsPerMs);
}

TEST_CASE("ends: a blocked client of another node is woken at once by a new primary", "[sim]") {
  Trio trio(5, GENERATE(uint16_t{1}, uint16_t{32}));
  constexpr size_t kQueues = 8;
  size_t stopped = 0;
  while (trio.leads(stopped) == 0) ++stopped;
  const auto other = [&](size_t i) { return (stopped + 1 + i % 2) % kNodes; };
  std::vector<std::unique_ptr<Asker>> workers;
  std::string pushes;
  for (size_t i = 0; i < kQueues; ++i) {
    workers.push_back(std::make_unique<Asker>(trio.world, fmt::format("10.9.3.{}", i + 1)));
    workers.back()->ask(other(i), fmt::format("BLPOP q{} 0", i));
    pushes += fmt::format("RPUSH q{} job\r\n", i);
  }
  trio.run(50 * kUsPerMs);
  trio.world.machine(stopped).stop_cleanly();
  trio.until([&] { return trio.leads(stopped) == 0; }, "others lead all");
  Asker producer(trio.world, "10.9.2.3");
  producer.ask(other(0), pushes + "PING");
  trio.run(100 * kUsPerMs);
  for (const auto& worker : workers) CHECK(worker->received.ends_with("job\r\n"));
}

TEST_CASE("ends: others take over from a node whose disk fails, until it is well", "[sim]") {
  Trio trio(3);
  size_t machine = 0;
  for (const auto operation : {SimDisk::Operation::write, SimDisk::Operation::sync}) {
    SimDisk& disk = trio.world.machine(machine).disk();
    disk.fail(operation, {.code = Errc::no_space, .count = SimDisk::kUnlimited});
    trio.until([&] { return trio.leads(machine) == 0; }, "others lead all", 3 * kUsPerSecond);
    trio.run(3 * kUsPerSecond);
    CHECK(trio.leads(machine) == 0);
    disk.stop_failing(operation);
    trio.until([&] { return trio.leads(machine) > 0; }, "it leads again");
    ++machine;
  }
  trio.check_counts();
}

TEST_CASE("ends: where all disks fail nobody gives partitions away in circles", "[sim]") {
  Trio trio(4);
  Asker client(trio.world, "10.9.2.2");
  client.connect(0);
  const auto ask = [&](const std::string& line) {
    client.received.clear();
    client.send(line);
    trio.run(100 * kUsPerMs);
    return client.received;
  };
  // In strict order, the refused writes below would time out one after the other.
  REQUIRE(ask("CONSISTENCY ORDER RELAXED") == "+OK\r\n");
  REQUIRE(ask("SET other value") == "+OK\r\n");
  const auto each_disk = [&](const auto& change) {
    for (size_t i = 0; i < kNodes; ++i) change(trio.world.machine(i).disk());
  };
  each_disk([](SimDisk& disk) {
    disk.fail(SimDisk::Operation::write, {.code = Errc::io, .count = SimDisk::kUnlimited});
  });
  trio.until([&] { return ask("SET key other").starts_with('-'); }, "writes are refused");
  trio.run(8 * kUsPerSecond);
  const auto versions = [&] {
    std::vector<LogIndex> found;
    for (size_t i = 0; i < kNodes; ++i) {
      found.push_back(trio.world.machine(i).member()->map().version);
    }
    return found;
  };
  const std::vector<LogIndex> before = versions();
  trio.run(2 * kUsPerSecond);
  CHECK(versions() == before);
  CHECK(ask("GET other") == "$5\r\nvalue\r\n");
  each_disk([](SimDisk& disk) { disk.stop_failing(SimDisk::Operation::write); });
  trio.until([&] { return ask("SET key last") == "+OK\r\n"; }, "writes are taken again");
}

}  // namespace quoris::sim
