// A sharded cluster follows a source, and a write fails while a backlog waits behind it.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "node/node.h"
#include "sim/clients/sim_source.h"
#include "sites/replicaof/replicaof.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::lagging_standby_test {

constexpr int kRounds = 800;

// Longer than the pause before a resend, and much shorter than the backlog takes.
constexpr uint64_t kResendMs = 150;

// The source repeats `round`, which increments x once. Returns true if the standby's offset moves
// soon after the write ahead of that backlog has become uncertain.
bool resumes_promptly(const std::vector<Words>& round) {
  ScriptedCluster cluster;
  SimSource source(cluster.world());
  Connection& client = cluster.connect();
  const auto status = [&cluster] {
    return cluster.world().machine(kCoordinator).node()->modules().replicaof.status();
  };
  const auto has_x = [&client](int value) { return client.ask("GET x") == std::to_string(value); };
  client.expect("REPLICAOF " + std::string(SimSource::kAddress) + " " +
                    std::to_string(SimSource::kPort) + " FORCE",
                "OK");
  cluster.run_until("the link", [&] { return status().is_up(); });
  source.propagate({"INCR", "x"});
  cluster.run_until("the first write", [&] { return has_x(1); });

  const Hold& request = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
  source.propagate({"INCR", "x"});
  cluster.await(request);
  for (int i = 0; i < kRounds; ++i) {
    for (const Words& command : round) source.propagate(command);
  }
  cluster.run_until("the timeout", [&] {
    return client.ask("INFO errorstats").find("errorstat_UNCERTAIN") != std::string::npos;
  });
  const uint64_t offset = status().applied_offset;
  cluster.release(request);
  cluster.run(kResendMs);
  const bool has_resumed = status().applied_offset > offset;

  client.expect("REPLICAOF NO ONE", "OK");
  client.expect("GET x", std::to_string(2 + kRounds));
  return has_resumed;
}

// The flush goes to the primaries, so it waits for a transaction, and the next one waits for it.
TEST_CASE("lagging standby: held requests don't delay a resend", "[sim][stories]") {
  tell("server: a link's held requests delay a resend", [] {
    return resumes_promptly({{"MULTI"},
                             {"INCR", "x"},
                             {"INCR", "y"},
                             {"EXEC"},
                             {"SELECT", "1"},
                             {"FLUSHDB"},
                             {"SELECT", "0"}});
  });
}

// The link's session waits for each transaction that publishes.
TEST_CASE("lagging standby: waiting commands don't delay a resend", "[sim][stories]") {
  tell("server: a link's waiting commands delay a resend", [] {
    return resumes_promptly({{"MULTI"}, {"INCR", "x"}, {"PUBLISH", "news", "text"}, {"EXEC"}});
  });
}

}  // namespace quoris::sim::stories::lagging_standby_test
