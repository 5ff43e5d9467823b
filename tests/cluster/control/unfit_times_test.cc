#include "cluster/topology/closed_members.h"
#include "tests/cluster/control/healing_cluster.h"
#include "tests/fails_with.h"

namespace quoris::control::healer_test {

TEST_CASE("unfit times: a crash loop loses its replicas until it has ended", "[control]") {
  fails_with("healing: each start resets the unfit time");
  fails_with("healing: a crash loop gets its replicas back");
  Healing cluster("aaaa", 16);
  const uint64_t uptime = GENERATE(as<uint64_t>(), 5, 35);
  for (int crash = 0; crash < 2; ++crash) {
    cluster.run(uptime);
    cluster.kill(3);
    cluster.run(20);
    cluster.start(3);
  }
  cluster.run(25);
  CHECK(cluster.holds(3) == (uptime == 35));
  cluster.run(10);
  CHECK(cluster.holds(3));
}

TEST_CASE("unfit times: a live member is replaced, stays, and serves if needed", "[control]") {
  fails_with("healing: a live member is never replaced");
  fails_with("healing: an unfit member is excluded although it is needed");
  Healing cluster("aaaa");
  SECTION("its disk fails") { cluster.views[3].has_unusable_disk = true; }
  SECTION("it loads") { cluster.views[3].flags = Notes::kLoading; }
  cluster.run(29);
  CHECK(cluster.holds(3));
  cluster.run(100);
  CHECK_FALSE(cluster.holds(3));
  CHECK_FALSE(cluster.member(3).departs);
  CHECK(cluster.configuration.voters == nodes({1, 2, 4}));
  cluster.kill(2);
  cluster.run(35);
  cluster.start(3);
  cluster.run(5);
  CHECK(is_marked_unfit(cluster.map, node(3)));
  CHECK(cluster.map.partitions[0].replicas == nodes({1, 3, 4}));
}

}  // namespace quoris::control::healer_test
