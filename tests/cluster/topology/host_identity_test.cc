#include "cluster/topology/host_identity.h"

#include <catch2/catch.hpp>

#include "tests/cluster/topology/located_cluster.h"

namespace quoris::topology::testing::host_identity_test {

using Indexes = std::vector<uint32_t>;

struct Hosts : LocatedCluster {
  Hosts() : LocatedCluster({.hosts = "aabc"}) {}

  void upgrade(uint16_t number, const HostIdentity& host) {
    must(AnnounceBoot{.number = node(number), .boot = BootNumber{2}, .program = "0.4.0"});
    must(announce_host_identity(node(number), host));
  }
};

TEST_CASE_METHOD(Hosts, "host identity: kernels change the report, but move no data",
                 "[topology]") {
  for (uint16_t number = 1; number <= 4; ++number) {
    CHECK_FALSE(failure_domains(map, DomainKind::machine).is_known);
    upgrade(number, {.kernel = number < 4 ? "x" : "y"});
  }
  CHECK(failure_domains(map, DomainKind::machine).is_known);
  CHECK(failure_domains(map, DomainKind::machine).of_member == Indexes{0, 0, 0, 1});
  CHECK(make_plan(map).moves.empty());
}

TEST_CASE_METHOD(Hosts, "host identity: names place replicas once all are upgraded", "[topology]") {
  upgrade(2, {.name = "left"});
  upgrade(3, {.name = "right"});
  upgrade(4, {.name = "right"});
  CHECK(failure_domains(map, DomainKind::host).of_member == Indexes{0, 0, 1, 2});
  upgrade(1, {});
  CHECK(failure_domains(map, DomainKind::host).of_member == Indexes{0, 0, 1, 1});

  Newcomer who = newcomer(5);
  who.program = "0.4.0";
  must(AddMember{.newcomer = who});
  CHECK(awaits_host_name(map, map.members.back()));
  upgrade(5, {});
  CHECK_FALSE(awaits_host_name(map, map.members.back()));
}

}  // namespace quoris::topology::testing::host_identity_test
