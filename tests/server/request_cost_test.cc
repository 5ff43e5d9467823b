#include "server/exec/request_cost.h"

#include <catch2/catch.hpp>

#include "tests/server/node_fixture.h"

namespace quoris::server::request_cost_test {

TEST_CASE("request cost: a pop is logged only if its key may exist", "[memory]") {
  TestNode node;
  node.connect().ask({"RPUSH", "present", "item"});
  RequestCost cost;
  const auto mutations_after = [&](const std::vector<std::string_view>& words) {
    cost.add(*node.node().runtime().commands().find_original(words[0]), words,
             &node.node().storage().store().db(DbIndex{0}));
    return cost.mutations;
  };
  CHECK(mutations_after({"LPOP", "absent"}) == 0);
  CHECK(mutations_after({"LPOP", "present"}) == 1);
  CHECK(mutations_after({"RPUSH", "absent", "item"}) == 2);
  CHECK(mutations_after({"LPOP", "absent"}) == 3);
}

}  // namespace quoris::server::request_cost_test
