// A follower returns after an outage that only the disk backlog covers: docs/internals/journal.md.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "tests/server/follower_transcript.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::follower_outage_test {
namespace {

constexpr size_t kValueBytes = 20'000;

// The outage lasts for 100 writes.
void check_outage(uint64_t ms_per_write) {
  ScriptedCluster cluster(
      {.settings = {{"repl-backlog-size", "64kb"}}, .is_unsplit = true, .has_large_items = true});
  const auto psync = [&cluster](Role node, const std::string& position) {
    Connection& follower = cluster.connect(node);
    follower.send("PSYNC " + position);
    cluster.run(1'000);
    follower.hang_up();
    return follower.unparsed();
  };
  const resp::PsyncReply copy = server::psync_reply_in(psync(kCoordinator, "? -1"));
  Connection& client = cluster.connect();
  int written = 0;
  const auto write = [&](int count) {
    for (int i = 0; i < count; ++i) {
      client.expect("SET x " + server::numbered_value(written++, kValueBytes), "OK");
      cluster.run(ms_per_write);
    }
  };
  write(20);
  cluster.kill({kSequencer});
  write(30);
  cluster.start(kSequencer);  // fills its gap from the others' files
  write(30);
  for (const Role node : kReplicas)
    cluster.connect(node).expect("CONFIG SET repl-backlog-disk-size 0", "OK");
  cluster.begin_split();
  cluster.await_split();
  write(20);

  const std::string position = fmt::format("{} {}", copy.id, copy.offset + 1);
  for (const Role node : {kCoordinator, kReplica1, kSequencer}) {
    const std::string received = psync(node, position);
    CHECK_FALSE(server::psync_reply_in(received).is_full);
    CHECK(server::count_numbered_values(received, kValueBytes) == written);
  }
  cluster.kill({kSequencer});  // the only node that still has files
  CHECK(server::psync_reply_in(psync(kCoordinator, position)).is_full);
}

TEST_CASE("follower outage: failovers and the split need no full copy", "[sim][stories]") {
  check_outage(400);
}

TEST_CASE("follower outage: ten minutes need no full copy", "[sim][stories]") {
  check_outage(6'000);
}

}  // namespace
}  // namespace quoris::sim::stories::follower_outage_test
