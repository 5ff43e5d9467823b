// The default save points beside the log.
#include <catch2/catch.hpp>

#include "tests/server/durable_machine.h"

namespace quoris::server::save_points_test {

TEST_CASE("save points: the short defaults wait while the log is small", "[durability]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  const auto write = [&machine](size_t bytes) {
    for (int key = 0; key < 100; ++key) {
      std::string value(bytes, ' ');
      for (char& byte : value) byte = static_cast<char>(machine.rng.below(256));
      REQUIRE(machine.ask({"SET", std::to_string(key), value}) == "+OK\r\n");
    }
  };
  const auto saves_within = [&machine](uint64_t seconds) {
    const Saving& saving = machine.node().storage().durability().saving();
    const uint64_t before = saving.figures().saves;
    machine.env.timers().advance(seconds * 1'000'000);
    machine.advance_ms(2'000);
    return saving.figures().saves > before;
  };
  write(1'000);
  REQUIRE(saves_within(300));
  write(1);
  REQUIRE_FALSE(saves_within(300));
  SECTION("an hour passes") { CHECK(saves_within(3'300)); }
  SECTION("the log grows") {
    write(500);
    CHECK(saves_within(0));
  }
  SECTION("the same points are set") {
    machine.set("save", "3600 1 300 100 60 10000");
    CHECK(saves_within(0));
  }
}

}  // namespace quoris::server::save_points_test
