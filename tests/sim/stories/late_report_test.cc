// A replica reports its position after the epoch's first writes:
// docs/internals/protocol.md, "Replies".
#include <catch2/catch.hpp>

#include "sim/check/service_checker.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::late_report_test {
namespace {

TEST_CASE("late report: only an overflow of a tiny backlog excuses a refusal at ALL",
          "[sim][stories]") {
  const auto [backlog, writes, is_excused] = GENERATE(
      table<std::string, int, bool>({{"16kb", 1, false}, {"16kb", 3, true}, {"65kb", 9, false}}));
  ScriptedCluster cluster({.settings = {{"repl-backlog-size", backlog}}});
  Connection& client = cluster.connect();
  client.expect("SET x 0", "OK");
  const Hold& report = cluster.hold<data::PositionReport>(kReplica2, {kReplica1});
  const Hold& resync =
      cluster.hold<data::DescentStart, data::LeafHashes, data::InSync>(kReplica1, {kReplica2});
  cluster.set_primary("x", kReplica1);
  for (int i = 0; i < writes; ++i) {
    client.expect(R"lua(EVAL "return redis.call('SET', 'x', string.rep('v', 8000))" 1 x)lua", "OK");
  }
  CHECK(!has_outrun_tiny_backlog(cluster.world()));

  cluster.release(report);
  client.expect("CONSISTENCY WRITE ALL", "OK");
  CHECK(client.ask("SET x 1") == "-UNAVAILABLE");
  CHECK(has_outrun_tiny_backlog(cluster.world()) == is_excused);

  cluster.release(resync);
  CHECK(client.ask("SET x 1") == "OK");
  CHECK(!has_outrun_tiny_backlog(cluster.world()));
}

}  // namespace
}  // namespace quoris::sim::stories::late_report_test
