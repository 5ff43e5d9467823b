// A working disk slows writers down, and never fails them: docs/internals/load.md, "Slow disks".
#include <algorithm>
#include <catch2/catch.hpp>
#include <span>
#include <string>
#include <string_view>

#include "server/storage/local_journal.h"
#include "sites/journal/disk_backlog.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::pacing_test {
namespace {

constexpr size_t kValueBytes = 50'000;
constexpr uint64_t kSmallMib = 256;
constexpr uint64_t kLargeMib = 65'536;
constexpr uint64_t kLoadBytes = 12'000'000;

// Pipelines SETs as fast as the node reads them.
class Loader {
 public:
  explicit Loader(DurableMachine& machine, uint64_t bytes = kLoadBytes, std::string_view key = "k")
      : client_(machine.connect()),
        request_(TestClient::request_of({"SET", key, std::string(kValueBytes, 'v')})),
        count_(bytes / kValueBytes) {}

  // Sends what the node takes. Returns true once all replies have come.
  bool pump() {
    while (!has_sent_all() && client_.record->reading) {
      const std::span<char> room = client_.handler->read_buffer();
      if (room.empty()) break;
      const size_t copied = request_.copy(room.data(), room.size(), sent_ % request_.size());
      sent_ += copied;
      client_.handler->on_read(copied);
    }
    return replies() == count_;
  }

  [[nodiscard]] bool has_sent_all() const { return sent_ == count_ * request_.size(); }

  [[nodiscard]] size_t replies() const { return std::ranges::count(received(), '\n'); }

  [[nodiscard]] const std::string& received() const { return client_.record->received; }

  // Returns the first error, or an empty string.
  [[nodiscard]] std::string error() const {
    return received().substr(std::min(received().find('-'), received().size()), 100);
  }

 private:
  DurableMachine::Client client_;
  std::string request_;
  size_t count_;
  size_t sent_ = 0;
};

uint64_t unsynced(DurableMachine& machine) {
  return machine.node().storage().durability().log()->figures().unsynced;
}

const DiskBacklog::Extent& backlog(DurableMachine& machine) {
  return machine.node().modules().disk_backlog->extent();
}

// Returns the most unsynced bytes that the node has had.
uint64_t load(DurableMachine& machine, Loader& loader, uint64_t ms_max) {
  uint64_t peak = 0;
  for (; ms_max > 0 && !loader.pump(); --ms_max) {
    machine.advance_ms(1);
    peak = std::max(peak, unsynced(machine));
  }
  return peak;
}

// Returns the same for the first node.
uint64_t load(Members& members, Loader& loader, uint64_t ms_max) {
  uint64_t peak = 0;
  for (; ms_max > 0 && !loader.pump(); --ms_max) {
    members.run(1);
    peak = std::max(peak, unsynced(members.machine(0)));
  }
  return peak;
}

void start_journal(DurableMachine& machine) {
  static_cast<void>(
      machine.node().storage().journal().serve({.action = JournalRequest::Action::start}));
  machine.node().storage().outbox().end_turn();
}

// With one partition, the first node is the primary.
class Cluster : public ThreeMembers {
 public:
  Cluster(uint64_t memory_mib, std::string_view policy, uint16_t partitions = 0)
      : ThreeMembers(0, partitions) {
    for (const size_t index : {0, 1, 2}) {
      machine(index).set_memory_limit(memory_mib);
      machine(index).set("appendfsync", policy);
    }
    REQUIRE(ask(1, {"SET", "k", "v"}) == "+OK\r\n");
    if (partitions == 0) REQUIRE(leads(0));
  }

  bool leads(size_t index) {
    return machine(index).node().runtime().replication()->is_led_here(PartitionIndex{0});
  }

  void set_latency_us(uint64_t us) {
    for (const size_t index : {0, 1, 2}) machine(index).disk().set_latency_us(us);
  }
};

TEST_CASE("pacing: a bulk load goes at the pace of a slow disk", "[server]") {
  fails_with("pacing: writers outrun the log");
  DurableMachine machine;
  machine.set_memory_limit(GENERATE(kLargeMib, kSmallMib));
  machine.set("appendfsync", GENERATE("always", "everysec", "no"));
  REQUIRE(machine.start());
  machine.disk().set_latency_us(1'200'000);
  Loader loader(machine);
  CHECK(load(machine, loader, 500) < 5'000'000);
  CHECK(machine.ask({"GET", "other"}) == "$-1\r\n");
  CHECK(load(machine, loader, 20'000) < 5'000'000);
  CHECK(loader.pump());
  CHECK_THAT(loader.error(), Catch::Equals(""));
}

TEST_CASE("pacing: a bulk load does not starve another writer", "[server]") {
  DurableMachine machine;
  machine.set_memory_limit(kLargeMib);
  machine.set("appendfsync", "everysec");
  REQUIRE(machine.start());
  machine.disk().set_latency_us(1'200'000);
  Loader loader(machine, 2 * kLoadBytes);
  load(machine, loader, 500);
  DurableMachine::Client client = machine.connect();
  REQUIRE(machine.at_once(client, {"SET", "small", "1"}).empty());
  for (int i = 0; i < 200 && client.record->received.empty(); ++i) load(machine, loader, 100);
  CHECK(client.received() == "+OK\r\n");
  CHECK_FALSE(loader.pump());
}

TEST_CASE("pacing: writers that wait for a stalled disk get an error", "[server]") {
  DurableMachine machine;
  machine.set("appendfsync", GENERATE("everysec", "no"));
  REQUIRE(machine.start());
  machine.disk().set_latency_us(10);
  Loader first(machine, 3'000'000);
  load(machine, first, 100);
  machine.disk().set_latency_us(30'000'000);
  Loader loader(machine, 3'000'000);
  load(machine, loader, 9'000);
  CHECK_THAT(loader.error(), Catch::Equals(""));
  load(machine, loader, 4'000);
  CHECK(loader.pump());
  CHECK(has(loader.received(), "-MISCONF"));
  machine.disk().set_latency_us(100);
  machine.advance_ms(25'000);
  CHECK(machine.ask({"SET", "k", "v"}) == "+OK\r\n");
}

TEST_CASE("pacing: a waiting write is answered although its client has ended its input",
          "[server]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  machine.disk().set_latency_us(500'000);
  Loader loader(machine, 5'000'000);
  load(machine, loader, 100);
  DurableMachine::Client client = machine.connect();
  REQUIRE(machine.at_once(client, {"SET", "late", "1"}).empty());
  REQUIRE(machine.ask({"GET", "late"}) == "$-1\r\n");
  REQUIRE(client.handler->on_end());
  machine.turn();
  CHECK_FALSE(client.record->closed_after_write);
  machine.advance_ms(3'000);
  CHECK(client.received() == "+OK\r\n");
  CHECK(client.record->closed_after_write);
}

TEST_CASE("pacing: a bulk load keeps a standalone node's disk backlog", "[server]") {
  fails_with("pacing: writers outrun the disk backlog");
  DurableMachine machine;
  machine.set_memory_limit(kSmallMib);
  machine.set("appendfsync", "everysec");
  machine.set("repl-backlog-size", "64kb");
  REQUIRE(machine.start());
  start_journal(machine);
  machine.advance_ms(300);
  machine.disk().set_latency_us(20'000);
  Loader loader(machine);
  load(machine, loader, 5'000);
  machine.advance_ms(500);
  CHECK(backlog(machine).first == 0);
  CHECK(backlog(machine).end > kLoadBytes);
}

TEST_CASE("pacing: a disk backlog without progress is given up after two seconds", "[server]") {
  DurableMachine machine;
  machine.set_memory_limit(kSmallMib);
  machine.set("repl-backlog-size", "64kb");
  REQUIRE(machine.start());
  start_journal(machine);
  machine.advance_ms(300);
  machine.disk().fail(sim::SimDisk::Operation::create, {.count = 1'000});
  machine.disk().fail(sim::SimDisk::Operation::rename, {.count = 1'000});
  Loader loader(machine, 3'000'000);
  load(machine, loader, 1'500);
  CHECK_FALSE(loader.pump());
  load(machine, loader, 1'000);
  CHECK(loader.pump());
  CHECK_THAT(loader.error(), Catch::Equals(""));
}

TEST_CASE("pacing: a primary with a stalled disk hands over", "[server]") {
  fails_with("pacing: a slow primary stays");
  Cluster cluster(GENERATE(kSmallMib, kLargeMib), GENERATE("always", "no"));
  cluster.machine(0).disk().set_latency_us(9'000'000);
  Loader loader(cluster.machine(1));
  CHECK(load(cluster, loader, 900) < 6'000'000);
  load(cluster, loader, 2'100);
  CHECK(loader.pump());
  CHECK_THAT(loader.error(), Catch::Equals(""));
  CHECK_FALSE(cluster.leads(0));
}

TEST_CASE("pacing: a replica with a stalled disk holds no writer back", "[server]") {
  Cluster cluster(kSmallMib, "always");
  cluster.machine(2).disk().set_latency_us(9'000'000);
  Loader loader(cluster.machine(1));
  load(cluster, loader, 900);
  CHECK(loader.pump());
  CHECK_THAT(loader.error(), Catch::Equals(""));
}

TEST_CASE("pacing: equally slow disks fail no write, and keep their primary", "[server]") {
  fails_with("pacing: a waiting write times out");
  Cluster cluster(kLargeMib, "no");
  cluster.set_latency_us(4'000'000);
  Loader loader(cluster.machine(1), 6'000'000);
  CHECK(load(cluster, loader, 20'000) < 6'000'000);
  CHECK(loader.pump());
  CHECK_THAT(loader.error(), Catch::Equals(""));
  CHECK(cluster.leads(0));
}

TEST_CASE("pacing: a bulk load keeps a cluster's disk backlog", "[server]") {
  Cluster cluster(kSmallMib, "everysec", GENERATE(uint16_t{0}, ThreeMembers::kPartitions));
  for (const size_t index : {0, 1, 2}) {
    cluster.machine(index).set("repl-backlog-size", "64kb");
    cluster.machine(index).set("replication-buffer-limit", "1mb");
  }
  size_t owner = 0;
  while (!cluster.leads(owner)) ++owner;
  start_journal(cluster.machine(owner));
  cluster.run(1'500);
  cluster.set_latency_us(20'000);
  Loader loader(cluster.machine(1), kLoadBytes, cluster.key_led_by(0));
  load(cluster, loader, 10'000);
  cluster.run(500);
  CHECK_THAT(loader.error(), Catch::Equals(""));
  const DiskBacklog::Extent& files = backlog(cluster.machine(owner));
  CHECK(files.first == 0);
  CHECK(files.end > kLoadBytes);
}

}  // namespace
}  // namespace quoris::server::pacing_test
