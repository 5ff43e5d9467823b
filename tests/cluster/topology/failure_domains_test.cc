#include "cluster/topology/failure_domains.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <random>

#include "cluster/topology/operator_settings.h"
#include "tests/cluster/topology/located_cluster.h"
#include "tests/fails_with.h"

namespace quoris::topology {
namespace {

using testing::LocatedCluster;

// The most replicas that any partition has in one domain.
size_t most_in_one_domain(const ClusterMap& map, DomainKind kind) {
  size_t most = 0;
  for (const Partition& partition : map.partitions) {
    std::map<std::string, size_t> counts;
    for (const NodeNumber replica : partition.replicas) {
      const Member& member = *map.find(replica);
      most =
          std::max(most, ++counts[kind == DomainKind::rack ? member.rack : member.addresses.host]);
    }
  }
  return most;
}

}  // namespace

TEST_CASE("failure domains: replicas are spread in any order of joining", "[topology]") {
  fails_with("topology: replicas may share a rack");
  const auto [layout, factor, most] =
      GENERATE(table<std::string, int, size_t>({{"aabc", 3, 1},
                                                {"aabbc", 3, 1},
                                                {"aabbcc", 3, 1},
                                                {"aaaabc", 3, 1},
                                                {"aabbccdd", 3, 1},
                                                {"aabbc", 2, 1},
                                                {"aaaabbbbcccc", 3, 1},
                                                {"aaabbbccc", 5, 2},
                                                {"aaabbcc", 5, 2}}));
  const DomainKind kind = GENERATE(DomainKind::rack, DomainKind::host);
  std::string order = layout;
  std::mt19937 random(1);
  for (const int partitions : {32, 1, 2, 4, 8, 64}) {
    CAPTURE(order, factor, kind, partitions);
    LocatedCluster cluster({.racks = kind == DomainKind::rack ? order : "",
                            .hosts = kind == DomainKind::host ? order : "",
                            .partitions = static_cast<uint16_t>(partitions),
                            .factor = static_cast<uint8_t>(factor)});
    CHECK(most_in_one_domain(cluster.map, kind) == most);
    std::ranges::shuffle(order, random);
  }
}

TEST_CASE("failure domains: any placement is repaired in domains of similar size", "[topology]") {
  fails_with("topology: replicas are not swapped");
  const auto seed = GENERATE(range(0U, 60U));
  std::mt19937 random(seed);
  const size_t domains = 3 + random() % 2;
  std::string hosts(4 + random() % 7, 'a');
  for (size_t i = 0; i < hosts.size(); ++i) hosts[i] = static_cast<char>('a' + i % domains);
  std::ranges::shuffle(hosts, random);
  const auto partitions = static_cast<uint16_t>(1U << (random() % 5));
  const auto factor = static_cast<uint8_t>(std::min<size_t>(2 + random() % 5, hosts.size()));
  CAPTURE(seed, hosts, partitions, int{factor});
  LocatedCluster cluster(
      {.hosts = hosts, .partitions = partitions, .factor = factor, .spreads = false});
  cluster.spread_replicas();
  cluster.settle_with_data(1 + random() % 4);
  CHECK(most_in_one_domain(cluster.map, DomainKind::host) == (factor + domains - 1) / domains);
}

TEST_CASE("failure domains: two replicas in one rack are on different hosts", "[topology]") {
  fails_with("topology: hosts are ignored");
  const LocatedCluster cluster({.racks = "aaaabbbb", .hosts = "11223344"});
  CHECK(most_in_one_domain(cluster.map, DomainKind::rack) == 2);
  CHECK(most_in_one_domain(cluster.map, DomainKind::host) == 1);
}

TEST_CASE("failure domains: an upgraded cluster moves nothing until it is asked to", "[topology]") {
  LocatedCluster cluster({.hosts = "112233", .spreads = false});
  REQUIRE(most_in_one_domain(cluster.map, DomainKind::host) == 2);
  CHECK(make_plan(cluster.map).is_settled());
  cluster.spread_replicas();
  cluster.settle_with_data(1);
  CHECK(most_in_one_domain(cluster.map, DomainKind::host) == 1);
}

TEST_CASE("failure domains: an address that passes to another member moves nothing", "[topology]") {
  LocatedCluster cluster({.hosts = "123456"});
  cluster.map.members[0].addresses = cluster.map.members[1].addresses;
  CHECK(make_plan(cluster.map).is_settled());
  cluster.map.members[0].addresses.cluster_port = 9000;
  CHECK_FALSE(make_plan(cluster.map).is_settled());
}

TEST_CASE("failure domains: rebalancing ends for any racks, hosts and weights", "[topology]") {
  const auto seed = GENERATE(range(0U, 60U));
  std::mt19937 random(seed);
  LocatedCluster::Layout layout = testing::random_layout(random);
  layout.partitions = static_cast<uint16_t>(1U << (random() % 6));
  CAPTURE(seed, layout.racks, layout.hosts);
  LocatedCluster cluster(layout);
  cluster.must(change_to({.kind = PlacementSetting::Kind::weight,
                          .node = testing::node(1),
                          .value = std::to_string(1 + random() % 4)}));
  cluster.depart(testing::node(2));
  cluster.settle_with_data(1 + random() % 4);
  CHECK(make_plan(cluster.map).is_settled());
  CHECK(cluster.map.find(testing::node(2)) == nullptr);
}

}  // namespace quoris::topology
