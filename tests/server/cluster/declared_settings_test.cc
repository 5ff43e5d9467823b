// Declarations in a running cluster: what commands record, and what the members report.
#include "config/declared/declared_settings.h"

#include <catch2/catch.hpp>

#include "access/password.h"
#include "admin/modules.h"
#include "base/conditions/table.h"
#include "cluster/topology/operator_settings.h"
#include "config/declared/overrides.h"
#include "config/map_watch.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::declared_settings_test {
namespace {

class DeclaringMembers : public ThreeMembers {
 public:
  DeclaringMembers() : ThreeMembers(0, 1) {
    for (size_t i = 0; i < 3; ++i) declare(i, {});
    REQUIRE(run_until([this] { return map().find_setting(kOverridesRecordedSetting) != nullptr; }));
  }

  void declare(size_t index, const topology::Declaration& declaration) {
    world.node(index).config.declaration = declaration;
    world.node(index).member().set_declaration(declaration);
    const NodeNumber number = world.node(index).member().number();
    REQUIRE(run_until([&] { return declaration_of(map(), *map().find(number)) == declaration; }));
  }

  const topology::ClusterMap& map() { return world.control(0).map(); }

  bool shows(Condition condition) { return world.control(0).conditions().has(condition); }
};

}  // namespace

TEST_CASE("declared: each command records the declarations that it overrides", "[server]") {
  DeclaringMembers members;
  const topology::Declaration declared{
      {.name = "timeout", .value = "10"},
      {.name = "repair-interval", .value = "10"},
      {.name = "requirepass", .value = access::hash_password("stray")}};
  members.declare(2, declared);
  CHECK(members.ask(0, {"CLUSTER", "CONFIG", "SET", "timeout", "30"}) == "+OK\r\n");
  CHECK(members.ask(0, {"CONFIG", "SET", "repair-interval", "40"}) == "+OK\r\n");
  CHECK(members.ask(0, {"ACL", "SETUSER", "default", "on"}) == "+OK\r\n");
  CHECK_FALSE(adopted_in(members.map()).value().has(declared.back()));
  CHECK(members.ask(0, {"ACL", "SETUSER", "default", "resetpass", "nopass"}) == "+OK\r\n");
  CHECK(adopted_in(members.map()).value().values == declared);
}

TEST_CASE("declared: differing passwords are a notice, and later a warning", "[server]") {
  DeclaringMembers members;
  members.machine(2).set("requirepass", "word");
  REQUIRE(members.run_until([&] { return members.shows(Condition::password_changing); }));
  CHECK_FALSE(members.shows(Condition::passwords_differ));
  SECTION("the others follow") {
    for (const size_t index : {0, 1}) members.machine(index).set("requirepass", "word");
    CHECK(members.run_until([&] { return !members.shows(Condition::password_changing); }));
  }
  SECTION("ten minutes pass") {
    members.machine(0).env.timers().advance(600'000'000);
    members.machine(0).node().modules().map_watch->declared.tick();
    CHECK(members.shows(Condition::passwords_differ));
    CHECK_FALSE(members.shows(Condition::password_changing));
  }
}

TEST_CASE("declared: a node with a new disk keeps its rack and weight", "[server]") {
  DeclaringMembers members;
  REQUIRE(members.ask(2, {"CONFIG", "SET", "rack", "east"}) == "+OK\r\n");
  REQUIRE(members.ask(2, {"CONFIG", "SET", "weight", "2"}) == "+OK\r\n");
  members.kill(2);
  members.run(50);  // its links close, but it is not down yet
  members.world.node(2).wipe();
  members.machine(2).disk().wipe();
  static_cast<void>(members.begin_life(2));
  const auto successor = [&members] { return members.map().find(NodeNumber{4}); };
  REQUIRE(members.run_until(
      [&] { return successor() != nullptr && successor()->state == topology::MemberState::up; },
      30'000));
  CHECK(rack_of(members.map(), *successor()) == "east");
  CHECK(weight_of(members.map(), *successor()) == 2);
  CHECK(members.world.node(2).has_logged("normal while a node is replaced"));
  for (size_t i = 0; i < 3; ++i) {
    CAPTURE(members.world.node(i).lines);
    CHECK_FALSE(members.world.node(i).has_logged("in the cluster handshake"));
    CHECK_FALSE(members.world.node(i).has_logged("cannot join the cluster: refused"));
  }
}

}  // namespace quoris::server::declared_settings_test
