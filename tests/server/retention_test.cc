// The files that are kept for a restore: for how long, and how they give way.
#include <catch2/catch.hpp>

#include "tests/server/durable_machine.h"

namespace quoris::server::retention_test {
namespace {

constexpr uint64_t kMegabyte = 1'000'000;

class Machine : public DurableMachine {
 public:
  Machine() {
    REQUIRE(start());
    client_ = connect();
  }

  // Writes keys of 10 kB, all of which must be acknowledged.
  void write(uint64_t megabytes, uint64_t keys = 10) {
    const std::string value(10'000, 'v');
    for (uint64_t i = 0; i < 100 * megabytes; ++i) {
      REQUIRE(ask(client_, {"SET", std::to_string(i % keys), value}) == "+OK\r\n");
      if (i % 100 == 0) advance_ms(20);
      most_used = std::max(most_used, disk().bytes_used());
    }
  }

  void save() { REQUIRE(ask({"SAVE"}) == "+OK\r\n"); }

  // Flushes 5 MB of keys, and writes snapshots until only retention keeps them.
  void flush() {
    write(5, 500);
    save();
    flushed_ms = env.clock().wall_us() / 1'000;
    REQUIRE(ask({"FLUSHALL"}) == "+OK\r\n");
    for (int i = 0; i < 2; ++i) {
      write(1);
      save();
    }
    REQUIRE(can_undo());
  }

  [[nodiscard]] bool can_undo() {
    return std::ranges::any_of(files().points(),
                               [this](const auto& point) { return point.flush_ms >= flushed_ms; });
  }

  [[nodiscard]] const persistence::RetainedFiles& files() {
    return node().storage().durability().retention().files();
  }

  void pass_minutes(int64_t minutes) {
    env.clock().jump_wall_us(minutes * 60'000'000);
    advance_ms(2'000);
  }

  void fill_disk() { disk().set_capacity(disk().bytes_used()); }

  uint64_t most_used = 0;
  int64_t flushed_ms = 0;

 private:
  Client client_{};
};

TEST_CASE("retention: a flush can be undone for an hour, across a power cut", "[retention]") {
  Machine machine;
  machine.flush();
  machine.crash();
  REQUIRE(machine.start());
  machine.pass_minutes(59);
  CHECK(machine.can_undo());
  const uint64_t used = machine.disk().bytes_used();
  machine.pass_minutes(2);
  CHECK(machine.files().bytes() == 0);
  CHECK(machine.disk().bytes_used() < used - 5 * kMegabyte);
}

TEST_CASE("retention: a busy node keeps a flush within the disk sizing", "[retention]") {
  Machine machine;
  machine.flush();
  machine.write(200);
  CHECK(machine.most_used < 5 * (5 * kMegabyte) + 100 * kMegabyte);
  CHECK(machine.can_undo());
  CHECK(machine.files().earliest_ms() > machine.flushed_ms);
}

TEST_CASE("retention: at its size limit the history shrinks in steps", "[retention]") {
  Machine machine;
  REQUIRE(machine.ask({"CONFIG", "SET", "restore-retention-size", "60m"}) == "+OK\r\n");
  for (int i = 0; i < 20; ++i) {
    machine.write(8);
    machine.save();
    CHECK(machine.files().bytes() <= 60 * kMegabyte);
    if (i >= 8) CHECK(machine.files().bytes() > 25 * kMegabyte);
  }
}

TEST_CASE("retention: it gives way before the disk is full", "[retention]") {
  Machine machine;
  machine.flush();
  // Prewritten space is freed first.
  const uint64_t zeros = machine.node().storage().durability().log()->prewritten();
  machine.disk().set_capacity(machine.disk().bytes_used() - zeros + 10 * kMegabyte);
  machine.advance_ms(2'000);
  CHECK(machine.files().bytes() == 0);
}

TEST_CASE("retention: a disk that is suddenly full refuses nothing", "[retention]") {
  Machine machine;
  machine.set("appendfsync", "everysec");  // it writes within the turn
  machine.flush();
  machine.advance_ms(2'000);
  machine.fill_disk();
  SECTION("writes") {
    auto other = machine.connect();
    machine.at_once(other, {"SET", "first", "1"});
    REQUIRE(machine.node().storage().durability().log()->has_failed());
    machine.write(1);
    CHECK(other.received() == "+OK\r\n");
  }
  SECTION("a snapshot") { machine.save(); }
  SECTION("a start") {
    machine.kill();
    machine.fill_disk();
    REQUIRE(machine.start());
  }
  CHECK_FALSE(machine.can_undo());
}

}  // namespace
}  // namespace quoris::server::retention_test
