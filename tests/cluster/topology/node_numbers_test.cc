#include "cluster/topology/node_numbers.h"

#include <catch2/catch.hpp>

#include "cluster/topology/map_codec.h"
#include "cluster/topology/tls_ports.h"
#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology::testing::node_numbers_test {

Newcomer predating_reuse(uint64_t serial) {
  Newcomer who = newcomer(serial);
  who.program = "0.3.0";
  return who;
}

struct Pool : TestCluster {
  Pool() : TestCluster(1, 1, newcomer(1)) {}

  NodeNumber add(uint64_t serial) { return must(AddMember{.newcomer = newcomer(serial)}).number; }

  void drop(NodeNumber number) {
    set_state(number, MemberState::down);
    depart(number);
    must(RemoveMember{.member = seen(number)});
  }

  void retire() { must(RetireNumbers{.generation = number_pool(map).generation}); }

  void confirm(NodeNumber number) {
    must(ConfirmRetirement{.number = number, .generation = number_pool(map).generation});
  }
};

TEST_CASE_METHOD(Pool, "node numbers: more nodes join than there are numbers", "[topology]") {
  for (uint64_t serial = 2; serial < 1'100; ++serial) {
    drop(add(serial));
    if (!is_retirement_due(map, 1)) continue;
    retire();
    CHECK_FALSE(propose(AddMember{.newcomer = newcomer(5'000)}));
    confirm(node(1));
  }
  CHECK(number_pool(map).generation == 1);
  CHECK(encode_map(map).size() < 2'500);
}

TEST_CASE_METHOD(Pool, "node numbers: every member must confirm or leave", "[topology]") {
  drop(add(2));
  const NodeNumber silent = add(3);
  retire();
  const NodeNumber late = add(4);
  confirm(node(1));
  drop(silent);
  CHECK_FALSE(contains(number_pool(map).free, node(2)));
  confirm(late);
  CHECK(add(5) == node(2));
  CHECK(add(6) == node(5));
  retire();
  CHECK_FALSE(propose(ConfirmRetirement{.number = late, .generation = 0}));
}

TEST_CASE_METHOD(Pool, "node numbers: the next holder inherits nothing", "[topology]") {
  const NodeNumber number = add(2);
  must(tls_port_is(number, 7'443));
  drop(number);
  retire();
  confirm(node(1));
  REQUIRE(add(3) == number);
  CHECK(add(3) == number);
  CHECK(tls_port_of(map, number) == 0);
  CHECK_FALSE(propose(
      AnnounceBoot{.number = number, .boot = BootNumber{9}, .program = std::string(kThisRelease)}));
}

TEST_CASE_METHOD(Pool, "node numbers: a stored log replays with the releases that it names",
                 "[topology]") {
  drop(add(2));
  const NodeNumber older = must(AddMember{.newcomer = predating_reuse(3)}).number;
  CHECK_FALSE(propose(RetireNumbers{}));
  drop(older);
  retire();
  CHECK_FALSE(propose(AddMember{.newcomer = predating_reuse(4)}));
}

}  // namespace quoris::topology::testing::node_numbers_test
