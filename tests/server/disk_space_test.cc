// A standalone node on a small disk: what it refuses, and how it gets room again.
#include "server/storage/disk_space.h"

#include <catch2/catch.hpp>

#include "base/conditions/table.h"
#include "tests/fails_with.h"
#include "tests/server/durable_machine.h"

namespace quoris::server::disk_space_test {
namespace {

constexpr uint64_t kCapacity = 2'000'000;
constexpr std::string_view kFull = "-MISCONF The disk is too full for this write";

class SmallDisk : public DurableMachine {
 public:
  explicit SmallDisk(bool prewrites = true) {
    if (!prewrites) disk().set_copy_on_write();
    disk().set_capacity(kCapacity);
    REQUIRE(start());
    REQUIRE(ask({"SET", "old", "1"}) == "+OK\r\n");
  }

  std::string write(int key) {
    advance_ms(1);
    return ask({"SET", std::to_string(key), value});
  }

  // Returns the number of keys that fitted.
  int fill() {
    int keys = 0;
    while (write(keys) == "+OK\r\n") ++keys;
    return keys;
  }

  bool shows(Condition condition) { return node().runtime().conditions().has(condition); }

  Durability& durability() { return node().storage().durability(); }

  const std::string value = std::string(10'000, 'v');
};

// Each write of its log needs new space, and all segments have the same size.
class AppendingDisk : public SmallDisk {
 public:
  AppendingDisk() : SmallDisk(false) {}
};

TEST_CASE("disk space: writes are refused before the disk fails", "[server]") {
  fails_with("disk space: writes are not counted between measurements");
  SmallDisk machine;
  CHECK(machine.fill() > 140);
  REQUIRE(machine.durability().log()->figures().failures == 0);
  CHECK(machine.shows(Condition::disk_full));
  CHECK(machine.write(0).starts_with(kFull));
  CHECK(machine.ask({"EVAL", "return redis.call('INCR', 'old')", "0"}).starts_with(kFull));
  CHECK(machine.ask({"GET", "old"}) == "$1\r\n1\r\n");
  CHECK(machine.ask({"PING"}) == "+PONG\r\n");
  auto client = machine.connect();
  machine.ask(client, {"MULTI"});
  machine.ask(client, {"DEL", "old"});
  CHECK(machine.ask(client, {"EXEC"}) == "*1\r\n:1\r\n");
}

TEST_CASE_METHOD(SmallDisk, "disk space: prewritten zeros take no space from data", "[server]") {
  REQUIRE(ask({"CONFIG", "SET", "appendfsync", "always"}) == "+OK\r\n");
  for (int key = 0; key < 10; ++key) REQUIRE(write(key) == "+OK\r\n");
  CHECK(durability().log()->prewritten() > 0);
  SECTION("the node fills the disk") { CHECK(fill() > 140); }
  SECTION("another program does") {
    disk().set_capacity(disk().bytes_used() + 100'000);
    advance_ms(2'000);
  }
  CHECK(durability().log()->prewritten() == 0);
  CHECK(durability().log()->figures().failures == 0);
}

TEST_CASE_METHOD(SmallDisk, "disk space: a full disk has ways out", "[server]") {
  const int keys = fill();
  SECTION("a larger volume") { disk().set_capacity(4 * kCapacity); }
  SECTION("deletes after a failed snapshot") {
    REQUIRE(ask({"SAVE"}).starts_with("-"));
    for (int i = 10; i < keys; ++i) REQUIRE(ask({"DEL", std::to_string(i)}) == ":1\r\n");
  }
  SECTION("expiry after a restart") {
    auto client = connect();
    send(client, {"SHUTDOWN"});
    advance_ms(500);
    REQUIRE(edge().stopped_with == 0);
    kill();
    REQUIRE(start());
    for (int i = 10; i < keys; ++i) REQUIRE(ask({"EXPIRE", std::to_string(i), "1"}) == ":1\r\n");
  }
  SECTION("a flush when even deletes are refused") {
    disk().set_capacity(kCapacity - durability().space().available_bytes() + 90'000);
    advance_ms(2'000);
    REQUIRE(ask({"DEL", "0"}).starts_with("-MISCONF The disk is too full even for deletes"));
    REQUIRE(ask({"FLUSHALL"}) == "+OK\r\n");
  }
  advance_ms(7'000);
  CHECK(write(0) == "+OK\r\n");
  CHECK_FALSE(shows(Condition::disk_full));
  CHECK_FALSE(shows(Condition::disk_low));
  const std::string size = ask({"DBSIZE"});
  advance_ms(2'000);
  crash();
  REQUIRE(start());
  CHECK(ask({"DBSIZE"}) == size);
}

TEST_CASE_METHOD(SmallDisk, "disk space: overwrites never fill the disk", "[server]") {
  for (int i = 0; i < 1'000; ++i) {
    REQUIRE(write(i % 20) == "+OK\r\n");
    REQUIRE_FALSE(shows(Condition::disk_low));
  }
  advance_ms(2'000);
  CHECK(durability().saving().figures().saves < 20);
  crash();
  REQUIRE(start());
  CHECK(ask({"DBSIZE"}) == ":21\r\n");
}

TEST_CASE_METHOD(SmallDisk, "disk space: the warning comes while a snapshot fits", "[server]") {
  for (int i = 0; i < 70; ++i) REQUIRE(write(i) == "+OK\r\n");
  advance_ms(1'100);
  CHECK(shows(Condition::disk_low));
  CHECK(ask({"SAVE"}) == "+OK\r\n");
}

TEST_CASE_METHOD(SmallDisk, "disk space: a request larger than the space is refused", "[server]") {
  CHECK(
      ask({"EVAL", "return redis.call('SET', 'a', string.rep('x', 2e6))", "0"}).starts_with(kFull));
  CHECK(write(0) == "+OK\r\n");
}

TEST_CASE("disk space: the reserve takes a write when another program has filled the disk",
          "[server]") {
  fails_with("disk space: there is no reserve");
  AppendingDisk machine;
  for (int i = 0; i < 30; ++i) REQUIRE(machine.write(i) == "+OK\r\n");
  machine.disk().set_capacity(machine.disk().bytes_used());
  REQUIRE(machine.write(30) == "+OK\r\n");
  CHECK(machine.write(31).starts_with("-MISCONF The disk is too full"));
  CHECK(machine.ask({"DBSIZE"}) == ":32\r\n");
}

TEST_CASE_METHOD(SmallDisk, "disk space: a start uses the reserve", "[server]") {
  kill();
  disk().set_capacity(disk().bytes_used());
  REQUIRE(start());
  CHECK(ask({"GET", "old"}) == "$1\r\n1\r\n");
}

TEST_CASE_METHOD(AppendingDisk, "disk space: a small shortage spares the files that undo a flush",
                 "[server]") {
  constexpr uint64_t kLarger = 200'000'000;
  disk().set_capacity(kLarger);
  set("restore-retention-size", "1gb");
  advance_ms(1'100);
  for (int i = 0; i < 1'200; ++i) REQUIRE(write(0) == "+OK\r\n");
  for (const std::string_view command : {"SAVE", "FLUSHALL", "SAVE"}) {
    REQUIRE(ask({command}) == "+OK\r\n");
  }
  const DiskSpace& space = durability().space();
  const persistence::RetainedFiles& retained = durability().retention().files();
  REQUIRE(retained.bytes() > 8'000'000);
  // The reserve is 20 MB. At 40 MB, all retained files would go at once.
  disk().set_capacity(kLarger - space.available_bytes() + 55'000'000);
  advance_ms(3'000);
  CHECK(space.available_bytes() >= 60'000'000);
  CHECK(retained.points().size() == 2);
}

TEST_CASE("disk space: a standalone node without persistence reserves nothing", "[server]") {
  DurableMachine machine;
  machine.set("appendonly", "no");
  machine.set("save", "");
  machine.disk().set_capacity(kCapacity);
  REQUIRE(machine.start());
  CHECK(machine.disk().bytes_used() < 100'000);
}

TEST_CASE("disk space: with gigabytes free nothing is reserved", "[server]") {
  DurableMachine machine;
  machine.disk().set_capacity(2'000'000'000);
  REQUIRE(machine.start());
  CHECK(machine.node().runtime().conditions().all().empty());
  CHECK(machine.disk().bytes_used() < 100'000);
}

}  // namespace
}  // namespace quoris::server::disk_space_test
