// What a standalone node remembers of its continuous backups.
#include <catch2/catch.hpp>
#include <string>

#include "tests/fails_with.h"
#include "tests/server/durable_machine.h"

namespace quoris::server::known_backups_test {
namespace {

using Catch::Contains;

struct Source : DurableMachine {
  Source() { REQUIRE(start()); }

  void follow(std::string_view remote) {
    backup = connect();
    ask(backup, {"REPLCONF", "quoris", "1", "name", "current", "remote", remote});
    send(backup, {"PSYNC", "?", "-1"});
    advance_ms(300);
  }

  void report(std::string_view kind, std::string_view lag_s) {
    send(backup, {"REPLCONF", "ACK", "0", "backup-held", "0", kind, lag_s});
    pass_s(2);
  }

  void stop_backup(int seconds) {
    backup.handler->on_closed();
    pass_s(seconds);
  }

  void pass_s(int seconds) {
    for (int step = 0; step < 10 * seconds; ++step) {
      env.timers().advance(100'000);
      turn();
    }
  }

  std::string health() { return ask({"INFO", "conditions"}); }

  Client backup{};
};

TEST_CASE("known backups: a stopped one is a condition until it returns or is forgotten",
          "[server]") {
  fails_with("backups: a stopped backup is forgotten");
  Source source;
  source.follow("far:main");
  source.report("remote-lag", "20");
  CHECK_THAT(source.ask({"INFO", "replication"}), Contains("backup0_state:restorable to 2"));
  CHECK_THAT(source.ask({"REPLCONF", "forget-backup", "far:main"}), Contains("still runs"));
  source.stop_backup(50);
  CHECK_THAT(source.health(), Contains("health:healthy"));
  source.pass_s(15);
  REQUIRE_THAT(source.health(), Contains("health:degraded") && Contains("backup-stopped"));
  source.crash();
  REQUIRE(source.start());
  CHECK_THAT(source.health(), Contains("\"far:main\" is stopped, restorable to "));
  if (GENERATE(false, true)) {
    source.follow("far:main");
    source.report("remote-lag", "20");
  } else {
    CHECK_THAT(source.ask({"REPLCONF", "forget-backup", "other"}), Contains("no backup has"));
    CHECK(source.ask({"REPLCONF", "forget-backup", "far:main"}) == "+OK\r\n");
  }
  CHECK_THAT(source.health(), !Contains("backup-"));
  source.crash();
  REQUIRE(source.start());
  CHECK_THAT(source.health(), !Contains("backup-"));
}

TEST_CASE("known backups: a remote that lags or doesn't restore degrades the node", "[server]") {
  Source source;
  source.follow("");
  source.report("local-lag", "500");
  CHECK_THAT(source.health(), Contains("health:healthy"));
  source.stop_backup(5);
  source.follow("far:main");
  source.report("remote-wait", "1");
  CHECK_THAT(source.health(), Contains("health:degraded") && Contains("backup-not-restorable"));
  source.report("remote-lag", "121");
  CHECK_THAT(source.health(), Contains("health:degraded") && Contains("backup-remote-lagging"));
  source.report("remote-lag", "20");
  CHECK_THAT(source.health(), Contains("health:healthy"));
  CHECK_THAT(source.ask({"INFO", "replication"}),
             Contains("backup0_name:\"far:main\"") && !Contains("backup1_name"));
}

}  // namespace
}  // namespace quoris::server::known_backups_test
