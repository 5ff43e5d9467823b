// A cluster in which one, two or all three disks fill up.
#include <catch2/catch.hpp>

#include "base/conditions/table.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::full_disks_test {
namespace {

constexpr std::string_view kFull = "-MISCONF The disk is too full";

class SmallDisks : public ThreeMembers {
 public:
  // Node 0 is the first primary of the keys that write() uses.
  SmallDisks(std::initializer_list<size_t> small)
      : ThreeMembers(0, kPartitions), tag_("{" + key_led_by(0) + "}") {
    for (const size_t index : small) machine(index).disk().set_capacity(2'000'000);
    run(1'100);
    REQUIRE(ask(0, {"SET", tag_, "1"}) == "+OK\r\n");
  }

  [[nodiscard]] std::string key(int number) const { return tag_ + std::to_string(number); }

  std::string write(int number) { return ask(0, {"SET", key(number), std::string(10'000, 'v')}); }

  // Returns the number of keys that fitted.
  int fill() {
    int keys = 0;
    while (write(keys) == "+OK\r\n") ++keys;
    REQUIRE(write(keys).starts_with(kFull));
    return keys;
  }

  bool reads(size_t index) { return ask(index, {"GET", tag_}) == "$1\r\n1\r\n"; }

  bool shows(size_t index, Condition condition) {
    return machine(index).node().runtime().conditions().has(condition);
  }

 private:
  std::string tag_;
};

TEST_CASE("full disks: equal disks serve reads, and deletes make room", "[server]") {
  SmallDisks members({0, 1, 2});
  const int keys = members.fill();
  members.run(2'000);
  for (const size_t index : {0, 1, 2}) {
    CHECK(members.reads(index));
    CHECK(members.shows(index, Condition::disks_full));
    CHECK(members.ask(index, {"MSET", "a", "1", "b", "2"}).starts_with(kFull));
  }
  SECTION("deletes across partitions") {
    for (int i = 5; i < keys; ++i) {
      REQUIRE(members.ask(1, {"DEL", members.key(i), "a", "b"}) == ":1\r\n");
    }
  }
  SECTION("a flush after a failover") {
    members.kill(2);
    members.run(5'000);
    CHECK(members.reads(1));
    REQUIRE(members.ask(1, {"FLUSHALL"}) == "+OK\r\n");
  }
  members.run(3'000);
  CHECK(members.write(0) == "+OK\r\n");
  CHECK_FALSE(members.shows(0, Condition::disks_full));
}

TEST_CASE("full disks: a primary with room refuses what its replicas can't log", "[server]") {
  fails_with("disk space: a primary ignores its replicas' disks");
  SmallDisks members({1, 2});
  members.fill();
  for (const size_t index : {0, 1, 2}) CHECK(members.reads(index));
}

TEST_CASE("full disks: a replica that restarts on a larger volume ends the refusal", "[server]") {
  SmallDisks members({1, 2});
  members.fill();
  members.kill(2);
  members.machine(2).disk().heal();
  REQUIRE(members.begin_life(2));
  members.run(4'000);
  CHECK(members.write(0) == "+OK\r\n");
}

TEST_CASE("full disks: a full minority hands over, and catches up once it has room", "[server]") {
  SmallDisks members({0});
  for (int i = 0; i < 250; ++i) REQUIRE(members.write(i) == "+OK\r\n");
  CHECK(members.reads(0));
  CHECK(members.shows(0, Condition::disk_full));
  CHECK_FALSE(members.shows(0, Condition::disks_full));
  const Durability& durability = members.machine(0).node().storage().durability();
  CHECK(durability.log()->figures().failures == 0);
  members.machine(0).disk().heal();
  CHECK(members.run_until([&] { return durability.keys() == 251; }));
}

}  // namespace
}  // namespace quoris::server::full_disks_test
