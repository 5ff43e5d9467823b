#include "cluster/topology/host_identity.h"

#include <catch2/catch.hpp>

#include "tests/cluster/topology/located_cluster.h"

namespace quoris::topology::testing::host_identity_test {

using Indexes = std::vector<uint32_t>;

struct Hosts : LocatedCluster {
  Hosts() : LocatedCluster({.hosts = "aabc"}) {}

  void announce(uint16_t number, const HostIdentity& host) {
    must(announce_host_identity(node(number), host));
  }
};

TEST_CASE_METHOD(Hosts, "host identity: kernels change the report, but move no data",
                 "[topology]") {
  for (uint16_t number = 1; number <= 4; ++number) {
    CHECK_FALSE(failure_domains(map, DomainKind::machine).is_known);
    announce(number, {.kernel = number < 4 ? "x" : "y"});
  }
  CHECK(failure_domains(map, DomainKind::machine).is_known);
  CHECK(failure_domains(map, DomainKind::machine).of_member == Indexes{0, 0, 0, 1});
  CHECK(make_plan(map).moves.empty());
}

TEST_CASE_METHOD(Hosts, "host identity: names place replicas", "[topology]") {
  announce(2, {.name = "left"});
  announce(3, {.name = "right"});
  announce(4, {.name = "right"});
  announce(1, {});
  CHECK(failure_domains(map, DomainKind::host).of_member == Indexes{0, 0, 1, 1});

  must(AddMember{.newcomer = newcomer(5)});
  CHECK(awaits_host_name(map, map.members.back()));
  announce(5, {});
  CHECK_FALSE(awaits_host_name(map, map.members.back()));
}

}  // namespace quoris::topology::testing::host_identity_test
