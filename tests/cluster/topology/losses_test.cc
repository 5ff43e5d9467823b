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

TEST_CASE("losses: the record has room for any number of partitions", "[topology]") {
  TestCluster cluster(4'096, 3);
  const PartitionLoss loss{.epoch = Epoch{7}, .kind = LossKind::log_tails};
  NewLosses losses{{PartitionIndex{3}, loss}, {PartitionIndex{4'095}, loss}};
  for (; !losses.empty(); losses.erase(losses.begin())) {
    cluster.must(record_losses(cluster.map, losses, 0));
  }
  CHECK(last_loss_epoch(cluster.map, PartitionIndex{4'095}) == loss.epoch);
  CHECK(last_loss_epoch(cluster.map, PartitionIndex{511}) == Epoch{0});
  while (const auto change = acknowledge_losses(cluster.map)) cluster.must(*change);
  CHECK_FALSE(has_unacknowledged_loss(cluster.map));
}

}  // namespace quoris::topology::testing
