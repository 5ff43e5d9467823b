// The table of the map's keys. The simulator's MapChecker compares it with the keys of real runs.
#include "cluster/topology/map_keys.h"

#include <catch2/catch.hpp>
#include <set>
#include <string>

#include "cluster/topology/host_identity.h"
#include "cluster/topology/map_check.h"
#include "cluster/topology/operator_settings.h"
#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology::map_keys_test {
namespace {

using testing::TestCluster;

bool is_per_member(const MapKeyRow& row) {
  return row.suffix == KeySuffix::node || row.suffix == KeySuffix::node_erased;
}

}  // namespace

TEST_CASE("map keys: no key belongs to two rows", "[topology]") {
  for (const MapKeyRow& row : map_key_rows()) {
    INFO(row.name);
    const std::string key = std::string(row.name) + (row.suffix == KeySuffix::none ? "" : "7");
    CHECK(is_name(key));
    CHECK(find_map_key_row(key) == &row);
    if (row.suffix == KeySuffix::none) continue;
    for (const MapKeyRow& other : map_key_rows()) {
      if (&other != &row) CHECK_FALSE(other.name.starts_with(row.name));
    }
  }
  for (const char* key : {"", "colour", "forming-1", "rack-of-", "rack-of-x", "rack-of-99999"}) {
    CHECK(find_map_key_row(key) == nullptr);
  }
}

TEST_CASE("map keys: a reused number erases the keys that stored logs rely on", "[topology]") {
  std::set<std::string_view> erased;
  for (const MapKeyRow& row : map_key_rows()) {
    if (row.suffix == KeySuffix::node_erased) erased.insert(row.name);
  }
  CHECK(erased == std::set<std::string_view>{"degraded-node-", "departure-of-", "handed-over-",
                                             "host-of-", "newcomer-", "rack-of-", "slots-mode-of-",
                                             "slots-ports-of-", "surplus-node-", "tls-port-of-",
                                             "weight-of-"});
}

TEST_CASE("map keys: a former member's keys are removed by their lifetime", "[topology]") {
  TestCluster cluster(1);
  for (const MapKeyRow& row : map_key_rows()) {
    INFO(row.name);
    const bool is_swept =
        row.lifetime == KeyLifetime::member || row.lifetime == KeyLifetime::healing;
    CHECK((is_per_member(row) ? row.lifetime != KeyLifetime::forever : !is_swept));
    if (!is_swept) continue;
    const std::string present = std::string(row.name) + "1";
    const std::string former = std::string(row.name) + "2";
    cluster.map.put_setting(present, "1");
    cluster.map.put_setting(former, "1");
    for (const MapChange& change : obsolete_placement_settings(cluster.map)) cluster.must(change);
    CHECK(cluster.map.has(former) == (row.lifetime == KeyLifetime::healing));
    for (const MapChange& change : forget_former_members(cluster.map, KeyLifetime::healing)) {
      cluster.must(change);
    }
    CHECK_FALSE(cluster.map.has(former));
    CHECK(cluster.map.has(present));
  }
}

TEST_CASE("map keys: each codec stores its bytes, and reads no others", "[topology]") {
  TestCluster cluster(1);
  const NodeNumber node{12};
  const HostIdentity host{.name = "a", .kernel = "b"};
  cluster.must(set_flag(kFormingSetting));
  cluster.must(set_key(kHostOf.of(node), host));
  cluster.must(set_key(kRackOf.of(node), "east"));
  cluster.must(set_key(kTlsPortOf.of(node), 6380));
  CHECK(cluster.map.settings == std::vector<Setting>{{"forming", "yes"},
                                                     {"host-of-12", encode_fields(host)},
                                                     {"rack-of-12", "east"},
                                                     {"tls-port-of-12", "6380"}});
  CHECK(cluster.map.get(kHostOf.of(node)) == host);
  CHECK(cluster.map.get(kRackOf.of(node)) == "east");
  CHECK(cluster.map.get(kTlsPortOf.of(node)) == 6380U);
  for (Setting& setting : cluster.map.settings) setting.value = "?";
  CHECK_FALSE(cluster.map.get(kFormingSetting));
  CHECK_FALSE(cluster.map.get(kHostOf.of(node)));
  CHECK_FALSE(cluster.map.get(kTlsPortOf.of(node)));
}

TEST_CASE("map keys: a replacement is refused once the key has changed", "[topology]") {
  TestCluster cluster(1);
  const ReplaceSetting late = replace_key(cluster.map, kHealAfterSetting, 1);
  cluster.must(replace_key(cluster.map, kHealAfterSetting, 2));
  CHECK_FALSE(cluster.propose(late));
  CHECK(cluster.map.get(kHealAfterSetting) == 2U);
  cluster.must(replace_key(cluster.map, kHealAfterSetting, std::nullopt));
  CHECK_FALSE(cluster.map.has(kHealAfterSetting));
}

}  // namespace quoris::topology::map_keys_test
