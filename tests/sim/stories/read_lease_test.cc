// When a primary relies on its lease: docs/internals/protocol.md, "Replies".
#include <catch2/catch.hpp>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::read_lease_test {
namespace {

struct Fixture {
  Fixture() {
    reader.expect("CONSISTENCY STRONG", "OK");
    reader.expect("SET x old", "OK");
  }

  ScriptedCluster cluster;
  Connection& reader = cluster.connect(kPrimaryX);
};

TEST_CASE("read lease: it does not lapse between renewals", "[sim][stories]") {
  Fixture f;
  for (int ms = 0; ms < 1'000; ++ms) {
    f.cluster.run(1);
    for (const Role node : {kPrimaryX, kCoordinator}) {
      Machine& machine = f.cluster.world().machine(node);
      REQUIRE(machine.observe(
          [](control::Control& control) { return control.leases().reads_until_us() != 0; }));
    }
  }
}

TEST_CASE("read lease: a slewed clock does not outrun a failover", "[sim][stories]") {
  tell("lease: reads trust a slewed clock", [] {
    Fixture f;
    f.cluster.world().machine(kPrimaryX).clock().set_slew_ppm(-950'000);
    f.cluster.with_network_partition({kPrimaryX}, [&] {
      f.cluster.set_primary("x", kReplica1);
      f.cluster.connect().expect("SET x new", "OK");
      f.reader.send("GET x");
    });
    return !f.reader.has_reply();
  });
}

TEST_CASE("read lease: its last third is not used", "[sim][stories]") {
  tell("lease: reads use the whole lease", [] {
    Fixture f;
    f.cluster.with_network_partition({kPrimaryX}, [&] {
      f.reader.expect("GET x", "old");
      Machine& machine = f.cluster.world().machine(kPrimaryX);
      f.cluster.run_until("the last third of the lease", [&] {
        return machine.observe([](control::Control& it) { return it.leases().left_us(); }) <
               150'000;
      });
      f.reader.send("GET x");
    });
    return !f.reader.has_reply();
  });
}

TEST_CASE("read lease: a failed conditional write needs a map check", "[sim][stories]") {
  tell("lease: a failed write relies on it", [] {
    Fixture f;
    f.cluster.hold<data::MapCheckRequest>(kPrimaryX, kReplicas);
    f.reader.expect("GET x", "old");
    f.reader.send("SETNX x new");
    return !f.reader.has_reply();
  });
}

}  // namespace
}  // namespace quoris::sim::stories::read_lease_test
