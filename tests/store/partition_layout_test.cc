#include "store/partition_layout.h"

#include <catch2/catch.hpp>
#include <utility>
#include <vector>

#include "store/store.h"

namespace quoris::store {

TEST_CASE("partition layout: each keyspace has one index of 16 bits", "[store]") {
  const auto [partitions, databases] = GENERATE(
      table<int, int>({{1, 16}, {512, 16}, {2048, 16}, {4096, 14}, {8192, 6}, {16384, 2}}));
  const PartitionLayout layout(static_cast<PartitionCapacity>(partitions));
  REQUIRE(layout.databases() == databases);
  CHECK(layout.size() <= size_t{1} << 16);
  size_t named = 0;
  for (size_t i = 0; i < layout.size(); ++i) {
    const auto index = static_cast<DbIndex>(i);
    if (layout.is_workspace(index) && layout.workspace(layout.number_of(index)) == index) ++named;
    if (!layout.is_replicated(index) && !layout.is_hints(index)) continue;
    const DbIndex first = layout.sibling(index, DbIndex{0});
    if (raw(first) < layout.fixed() && layout.sibling(first, layout.number_of(index)) == index) {
      ++named;
    }
  }
  CHECK(named == layout.size() - 2);  // all but the replica states and the standalone keys
}

TEST_CASE("partition layout: the indexes of format 4", "[store]") {
  const PartitionLayout layout(PartitionCapacity{512});
  CHECK(layout.keyspace(PartitionIndex{7}, DbIndex{0}) == DbIndex{7});
  CHECK(layout.hints(DbIndex{0}) == DbIndex{513});
  CHECK(layout.keyspace(PartitionIndex{7}, DbIndex{1}) == DbIndex{522});
  CHECK(layout.hints(DbIndex{15}) == DbIndex{8209});
  CHECK(layout.records(PartitionIndex{7}) == DbIndex{8217});
  CHECK(layout.is_replicated(DbIndex{8217}));
  CHECK_FALSE(layout.holds_keys(DbIndex{8217}));
  CHECK(layout.workspace(DbIndex{0}) == DbIndex{8723});
  CHECK_FALSE(layout.is_replicated(DbIndex{8723}));
}

TEST_CASE("store: a database on demand exists only after a key was put there", "[store]") {
  Store store(2, HashSecret{.seed = 1}, NodeNumber{1}, 100);
  Mutation change{.kind = MutationKind::flush,
                  .db = DbIndex{50},
                  .version = Version{1},
                  .key = {},
                  .value = {}};
  REQUIRE(apply(store, change));
  CHECK(std::as_const(store).db(change.db).size() == 0);
  CHECK_FALSE(store.has_created_on_demand());

  change.kind = MutationKind::put_string;
  change.key = "k";
  REQUIRE(apply(store, change));
  CHECK(store.created() == std::vector{DbIndex{0}, DbIndex{1}, DbIndex{50}});
  CHECK(store.memory() == store.db(change.db).memory());
  change.db = DbIndex{102};
  CHECK_FALSE(apply(store, change));
}

}  // namespace quoris::store
