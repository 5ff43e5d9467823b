// A replica postpones its automatic snapshot while a peer writes one, but only while that is safe.
#include <catch2/catch.hpp>

#include "base/fault_point.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::staggered_snapshots_test {
namespace {

struct SmallStores final : FaultPoints {
  SmallStores() { installed = this; }

  ~SmallStores() override { installed = nullptr; }

  bool fires(std::string_view /*name*/) override { return false; }

  bool is_enabled(std::string_view name) override {
    return name == "server: small snapshots are staggered";
  }

  void note_reached(std::string_view /*name*/) override {}

  void note_broken(std::string_view what, std::string_view /*file*/, int /*line*/) override {
    FAIL(what);
  }
};

// Node 2 writes a snapshot that never ends, and one is due at node 1.
struct BusyPeer {
  BusyPeer() {
    members.machine(2).disk().set_latency_us(3'600 * kUsPerSecond);
    saving(2).begin(Saving::Kind::snapshot, {});
    saves_before = saving(1).figures().saves;
    members.machine(1).set("save", "1 1");
    REQUIRE(members.ask(1, {"SET", key, "v"}) == "+OK\r\n");
    members.run(4'000);
    REQUIRE_FALSE(has_saved());
  }

  Saving& saving(size_t node) {
    return members.machine(node).node().storage().durability().saving();
  }

  bool has_saved() { return saving(1).figures().saves > saves_before; }

  SmallStores limits;
  ThreeMembers members;
  std::string key = members.key_led_by(1);
  uint64_t saves_before = 0;
};

}  // namespace

TEST_CASE("staggered snapshots: a dead peer ends the wait", "[server]") {
  BusyPeer cluster;
  cluster.members.kill(2);
  cluster.members.run(2'500);
  CHECK(cluster.has_saved());
}

TEST_CASE("staggered snapshots: BGSAVE does not wait, nor does a node without a log", "[server]") {
  BusyPeer cluster;
  if (GENERATE(false, true)) {
    static_cast<void>(cluster.members.ask(1, {"BGSAVE"}));
  } else {
    cluster.members.machine(1).set("appendonly", "no");
  }
  cluster.members.run(1'500);
  CHECK(cluster.has_saved());
}

TEST_CASE("staggered snapshots: a growing log ends the wait", "[server]") {
  fails_with("server: a postponed snapshot lets the log grow");
  BusyPeer cluster;
  cluster.members.machine(1).set("auto-aof-rewrite-min-size", "2mb");
  constexpr std::string_view kWrite = "return redis.call('SET', KEYS[1], string.rep('v', 600000))";
  for (int writes = 1; writes <= 3; ++writes) {
    REQUIRE(cluster.members.ask(1, {"EVAL", kWrite, "1", cluster.key}) == "+OK\r\n");
    cluster.members.run(1'500);
    CHECK(cluster.has_saved() == (writes == 3));
  }
}

TEST_CASE("staggered snapshots: endless announcements starve none", "[server]") {
  fails_with("server: a snapshot waits for its peers for ever");
  BusyPeer cluster;
  for (uint64_t ns = 0; ns < SnapshotStagger::kWaitMaxNs; ns += kNsPerSecond) {
    cluster.saving(1).stagger().on_announcement();
    cluster.members.machine(1).advance_ms(1'000);
  }
  CHECK(cluster.has_saved());
}

}  // namespace quoris::server::staggered_snapshots_test
