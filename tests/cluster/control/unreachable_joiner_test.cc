#include <catch2/catch.hpp>

#include "tests/cluster/control/control_world.h"

namespace quoris::control::testing {

TEST_CASE("joining: a node that the members can't reach names its announced host", "[control]") {
  ControlWorld world(3);
  world.start_all();
  world.until([&] { return world.is_settled(); }, 10'000, "the cluster forms");
  TestNode& node = world.add_node();
  node.config.announce_host = "mistyped";
  REQUIRE(node.start());
  world.advance_ms(5'000);
  CHECK_FALSE(node.has_logged("no answer arrives"));
  world.until([&] { return node.has_logged("of mistyped. Check announce-host"); }, 20'000,
              "it warns");
}

}  // namespace quoris::control::testing
