#include "cluster/topology/losses.h"

#include <catch2/catch.hpp>

#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology::testing {

TEST_CASE("losses: the epoch outlasts a split and an acknowledgement", "[topology]") {
  TestCluster cluster(1, 3);
  const Epoch epoch{UINT32_MAX};
  cluster.must(record_losses(cluster.map, {{PartitionIndex{0}, {epoch, LossKind::replicas}}}, 5));
  cluster.map.partitions.resize(512, Partition(cluster.map.partitions.front()));
  const PartitionIndex last{511};
  cluster.must(record_losses(cluster.map, {{last, {Epoch{1}, LossKind::acknowledged}}}, 9));
  CHECK(unacknowledged_losses(cluster.map).partitions == 512);
  CHECK(unacknowledged_losses(cluster.map).first_ms == 5);
  cluster.must(acknowledge_losses(cluster.map).value());
  CHECK_FALSE(has_unacknowledged_loss(cluster.map));
  CHECK(last_loss_epoch(cluster.map, last) == epoch);
}

}  // namespace quoris::topology::testing
