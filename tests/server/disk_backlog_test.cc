// The disk backlog of a standalone node. tests/sim/stories has that of a cluster.
#include <catch2/catch.hpp>

#include "persistence/journal_files.h"
#include "tests/fails_with.h"
#include "tests/server/durable_machine.h"
#include "tests/server/follower_transcript.h"

namespace quoris::server::disk_backlog_test {
namespace {

constexpr size_t kValueBytes = 10'000;
constexpr int kFullSync = -2;

// A follower has taken a full copy, and has gone away.
class Source : public DurableMachine {
 public:
  Source() {
    set("repl-backlog-size", "64kb");
    REQUIRE(start());
    copy_ = psync_reply_in(psync("?", "-1"));
  }

  // Every write must be acknowledged.
  void write(int count, uint64_t pause_ms = 100) {
    for (int i = 0; i < count; ++i) {
      REQUIRE(ask({"SET", "key", numbered_value(written_++, kValueBytes)}) == "+OK\r\n");
      wait(pause_ms);
    }
  }

  void wait(uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += 50) {
      env.timers().advance(50'000);
      turn();
    }
  }

  // Returns the number of writes that the follower gets, or kFullSync.
  int resume() {
    const std::string received = psync(copy_.id, std::to_string(copy_.offset + 1));
    return psync_reply_in(received).is_full ? kFullSync
                                            : count_numbered_values(received, kValueBytes);
  }

  persistence::JournalFiles files() {
    persistence::JournalFiles found(disk(), kDirectory, persistence::kJournalPrefix);
    REQUIRE(found.open());
    return found;
  }

  uint64_t retained_bytes() { return node().storage().durability().retention().files().bytes(); }

 private:
  std::string psync(std::string_view id, std::string_view next) {
    Client follower = connect();
    send(follower, {"PSYNC", id, next});
    advance_ms(500);
    if (!follower.record->destroyed) follower.handler->on_closed();
    return follower.received();
  }

  resp::PsyncReply copy_;
  int written_ = 0;
};

TEST_CASE_METHOD(Source, "disk backlog: a follower resumes after ten minutes and a restart",
                 "[server]") {
  const bool has_files = GENERATE(true, false);
  if (!has_files) set("repl-backlog-disk-size", "0");
  write(60, 5'000);
  kill();
  REQUIRE(start());
  write(60, 5'000);
  CHECK(resume() == (has_files ? 120 : kFullSync));
  CHECK(files().empty() == !has_files);
}

TEST_CASE_METHOD(Source, "disk backlog: the files keep to their size, and go with the journal",
                 "[server]") {
  set("repl-backlog-disk-size", "500000");
  write(150);
  CHECK(files().disk_bytes() > 400'000);
  CHECK(files().disk_bytes() < 501'000);
  CHECK(resume() == kFullSync);
  set("repl-backlog-ttl", "5");
  wait(60'000);
  CHECK(files().empty());
}

TEST_CASE_METHOD(Source, "disk backlog: the files go before those kept for a restore", "[server]") {
  set("restore-retention-size", "100mb");
  for (int i = 0; i < 4; ++i) {
    write(500, 0);
    REQUIRE(ask({"SAVE"}) == "+OK\r\n");
  }
  wait(10'000);  // until the journal has left memory, so that no large snapshot needs the space
  const uint64_t retained = retained_bytes();
  REQUIRE(retained > 0);
  disk().set_capacity(disk().bytes_used() + (uint64_t{16} << 20) - 100'000);
  wait(5'000);
  CHECK(files().empty());
  CHECK(retained_bytes() == retained);
  disk().heal();
  write(20, 1'000);
  CHECK_FALSE(files().empty());
}

TEST_CASE_METHOD(Source, "disk backlog: a disk that is suddenly full refuses no write",
                 "[server]") {
  set("restore-retention", "0");
  write(1'000, 0);
  wait(1'000);
  disk().set_capacity(disk().bytes_used());
  write(200, 0);
  CHECK(files().empty());
}

TEST_CASE_METHOD(Source, "disk backlog: damaged bytes are not served", "[server]") {
  write(150);
  disk().flip_byte(fmt::format("data/journal-{:020}.qjnl", files().begin()), 100);
  CHECK(resume() == kFullSync);
}

TEST_CASE("disk backlog: files of another history are not served", "[server]") {
  fails_with("server: the disk backlog serves files of another history");
  Source source;
  source.write(150);
  source.wait(2'000);
  source.kill();
  persistence::JournalFiles files = source.files();
  REQUIRE(files.start("another id", files.end()));
  // Between recovery and the first tick, which would remove the files.
  static_cast<void>(source.env.timers().schedule(50'000, [&source] {
    source.disk().fail(sim::SimDisk::Operation::remove, {.count = 1'000});
  }));
  REQUIRE(source.start());
  CHECK(source.resume() == kFullSync);
}

}  // namespace
}  // namespace quoris::server::disk_backlog_test
