#include "tools/restore/cut.h"

#include <catch2/catch.hpp>
#include <vector>

namespace quoris::tools::restore {

namespace {

std::vector<BatchId> batch_ids(const std::vector<uint64_t>& numbers) {
  std::vector<BatchId> ids;
  ids.reserve(numbers.size());
  for (const uint64_t number : numbers) ids.push_back(BatchId{number});
  return ids;
}

store::Version at_second(uint64_t second) {
  return store::Version{second * 1000 << (64 - store::kVersionMsBits)};
}

// Three partitions, each in its own directory. Batches 1 and 3 write partitions 1 and 2, and batch
// 2 writes partitions 0 and 1. All are committed and applied, batch N at second N.
struct ThreeDirectories {
  std::vector<std::vector<data::ReplicaState>> states;
  std::vector<TransactionHistory> histories;

  ThreeDirectories()
      : states(3, std::vector<data::ReplicaState>(3)), histories(3, TransactionHistory(3)) {
    histories[0].commits = {batch_ids({2}), batch_ids({1, 2, 3}), batch_ids({1, 3})};
    histories[0].newest_commit = BatchId{3};
    for (size_t i = 0; i < 3; ++i) {
      states[i][i].completeness = data::Completeness::complete;
      states[i][i].position.count = 10;
      replica(i).applied = histories[0].commits[i];
      histories[0].sightings.push_back({.batch = BatchId{i + 1}, .at = at_second(i + 1)});
      histories[i].member = static_cast<NodeNumber>(i + 1);
      histories[i].newest_seen = BatchId{3};
    }
  }

  TransactionHistory::Replica& replica(size_t partition) {
    return histories[partition].replicas[partition];
  }

  [[nodiscard]] std::optional<Cut> find() const {
    std::vector<const TransactionHistory*> pointers;
    pointers.reserve(histories.size());
    for (const TransactionHistory& history : histories) pointers.push_back(&history);
    return consistent_cut({.states = states, .histories = pointers}, choose_replicas(states));
  }

  [[nodiscard]] Cut cut() const {
    const std::optional<Cut> found = find();
    REQUIRE(found);
    return found.value_or(Cut());
  }
};

}  // namespace

TEST_CASE("cut: a prepare record is applied only if its batch is committed", "[restore]") {
  ThreeDirectories backup;
  backup.replica(2) = {.applied = batch_ids({1}), .prepared = BatchId{3}};
  backup.replica(0).prepared = BatchId{4};
  const Cut cut = backup.cut();
  CHECK(cut.last == BatchId{3});
  CHECK(cut.applies_prepared == std::vector<bool>{false, false, true});
  CHECK(cut.rolled_back == 0);
}

TEST_CASE("cut: it ends before the first batch that a partition lacks", "[restore]") {
  ThreeDirectories backup;
  backup.replica(0).applied.clear();
  backup.replica(2) = {.applied = batch_ids({1}), .prepared = BatchId{3}};
  const Cut cut = backup.cut();
  CHECK(cut.last == BatchId{1});
  CHECK(cut.applies_prepared == std::vector<bool>{false, false, false});
  CHECK(cut.rolled_back == 1);
}

TEST_CASE("cut: a commit record that was lost in a failover does not count", "[restore]") {
  ThreeDirectories backup;
  backup.replica(1) = {.applied = batch_ids({1, 2}), .prepared = BatchId{3}};
  backup.replica(2).applied = batch_ids({1, 9});
  const Cut cut = backup.cut();
  CHECK(cut.last == BatchId{2});
  CHECK_FALSE(cut.applies_prepared[1]);
  CHECK(cut.rolled_back == 1);
}

TEST_CASE("cut: no batch of an epoch that the sequencer has left is rolled back", "[restore]") {
  ThreeDirectories backup;
  backup.replica(2).applied = batch_ids({1, 3, 4});
  CHECK(backup.cut().rolled_back == 1);
  backup.states[0][0].position.synced = Epoch{1};
  CHECK(backup.cut().rolled_back == 0);
}

TEST_CASE("cut: a batch may have committed after an epoch without a quorum", "[restore]") {
  ThreeDirectories backup;
  backup.states[0][0].position.synced = Epoch{2};
  backup.replica(1).prepared = BatchId{4};
  // This directory was copied later, when epoch 3 had found the commit record on another replica.
  backup.replica(2).applied = batch_ids({1, 3, 4});
  backup.histories[2].map[0].epoch = Epoch{3};
  backup.histories[2].map[0].replicas.resize(3);
  CHECK(backup.cut().last == BatchId{3});
  CHECK(backup.cut().rolled_back == 1);

  backup.states[1][0].position.synced = Epoch{2};
  CHECK(backup.cut().rolled_back == 1);  // a partial replica doesn't count
  backup.states[1][0] = backup.states[0][0];
  CHECK(backup.cut().rolled_back == 0);
  backup.histories[1].member = backup.histories[0].member;
  CHECK(backup.cut().rolled_back == 1);  // nor does a second copy of one member
}

TEST_CASE("cut: batches that a partition has lost roll nothing back", "[restore]") {
  ThreeDirectories backup;
  backup.replica(2) = {.changed_at = at_second(0), .logged_at = at_second(4)};
  REQUIRE(backup.cut().rolled_back == 2);  // it looks like a replica that lags
  SECTION("it has a change from after their commits") {
    backup.replica(2).changed_at = at_second(4);
  }
  SECTION("it is the primary") { backup.histories[2].map[2].primary.node = NodeNumber{3}; }
  SECTION("its epoch is new to the sequencer") { backup.states[2][2].position.synced = Epoch{1}; }
  CHECK(backup.cut().rolled_back == 0);
  CHECK(backup.cut().with_losses == 1);
}

TEST_CASE("cut: a clock that is ahead makes no batch look lost", "[restore]") {
  ThreeDirectories backup;
  backup.replica(2) = {.logged_at = at_second(60)};
  SECTION("on a replica that lags") {}
  SECTION("on a deposed primary that goes on writing") {
    backup.replica(2).changed_at = at_second(60);
    backup.histories[2].map[2].primary.node = NodeNumber{3};
    backup.histories[0].map[2].epoch = Epoch{1};
  }
  CHECK(backup.cut().with_losses == 0);
  CHECK(backup.cut().rolled_back == 2);
}

TEST_CASE("cut: a batch after the loss is still whole or absent", "[restore]") {
  ThreeDirectories backup;
  backup.replica(2) = {.changed_at = at_second(2)};
  CHECK(backup.cut().last == BatchId{2});
  CHECK(backup.cut().with_losses == 1);
}

TEST_CASE("cut: it measures the writes that it discards from before the first copy", "[restore]") {
  ThreeDirectories backup;
  backup.replica(2).applied = batch_ids({1});
  for (TransactionHistory& history : backup.histories) history.logged_until = at_second(63);
  CHECK(backup.cut().discarded_ms == 60'000);
  backup.histories[2].logged_until = at_second(2);
  CHECK(backup.cut().discarded_ms == 0);
}

TEST_CASE("cut: a replica is not rolled back into its snapshot", "[restore]") {
  ThreeDirectories backup;
  backup.replica(2) = {.floor = BatchId{4}};
  CHECK_FALSE(backup.find());
  backup.states[1][2].completeness = data::Completeness::complete;
  backup.histories[1].replicas[2].applied = batch_ids({1, 3});
  CHECK_FALSE(backup.find());  // this replica may lack other acknowledged writes
  backup.histories[1].replicas[2].applied = batch_ids({1, 3, 4});
  CHECK(backup.cut().sources[2] == 1U);
}

TEST_CASE("cut: it needs the commit records of its time", "[restore]") {
  ThreeDirectories backup;
  backup.histories[0].commits = {{}, {}, {}};
  backup.histories[0].commits_from = BatchId{3};
  CHECK(backup.cut().unverified == 0);
  backup.replica(2).applied = batch_ids({1});
  backup.histories[2].newest_seen = BatchId{1};
  CHECK(backup.cut().unverified == 1);
  backup.histories[0].commits[2] = batch_ids({3});
  CHECK_FALSE(backup.find());
}

}  // namespace quoris::tools::restore
