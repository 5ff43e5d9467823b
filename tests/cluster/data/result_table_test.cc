#include "cluster/data/replica/result_table.h"

#include <catch2/catch.hpp>
#include <memory>

namespace quoris::data::result_table_test {

TEST_CASE("result table: a former member leaves no entry", "[data]") {
  ResultTable table(std::make_shared<Tally::Sum::element_type>());
  table.begin_epoch(Epoch{1});
  topology::ClusterMap map;
  map.members.emplace_back().number = NodeNumber{1};
  for (const NodeNumber node : {NodeNumber{1}, NodeNumber{2}}) {
    table.raise_floor({.node = node, .boot = BootNumber{1}}, 1);
  }
  constexpr uint64_t kIdleUs = 2'000'000;
  table.age(kIdleUs, map);
  CHECK(table.snapshot()->origins.size() == 2);
  table.age(kIdleUs, map);
  REQUIRE(table.snapshot()->origins.size() == 1);
  CHECK(table.snapshot()->origins.front().origin.node == NodeNumber{1});
}

}  // namespace quoris::data::result_table_test
