// Forwarded requests that wait for the primary's indexes: docs/internals/search.md.
#include <catch2/catch.hpp>

#include "server/storage/indexing.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::index_waits_test {
namespace {

constexpr const char* kCreate = "FT.CREATE i PREFIX 1 d SCHEMA t TAG";
constexpr const char* kFill =
    R"(EVAL "for i = 1, 2000 do redis.call('HSET', 'd' .. i, 't', 'a') end" 0)";

TEST_CASE("index waits: a forwarded write waits for its client's earlier ones", "[sim][stories]") {
  tell("search: a remote writer is not throttled", [] {
    ScriptedCluster cluster({.tiny_limit = "search: tiny slices", .is_unsplit = true});
    Connection& loader = cluster.connect(kCoordinator);
    loader.expect(kCreate, "OK");
    loader.expect(kFill, "nil");
    loader.expect("SET a 1", "OK");
    server::Storage& primary = cluster.world().machine(kSequencer).node()->storage();
    return primary.indexing().engine().status().marked_keys == 0;
  });
}

TEST_CASE("index waits: a transaction waits for its client's earlier ones", "[sim][stories]") {
  tell("search: a sequenced writer is not throttled", [] {
    ScriptedCluster cluster({.tiny_limit = "search: tiny slices", .has_large_items = true});
    Connection& loader = cluster.connect(kCoordinator);
    loader.expect("FT.CREATE i SCHEMA t TAG", "OK");
    loader.expect(R"(EVAL "for i = 1, 2000 do redis.call('HSET', '{b}' .. i, 't', 'a') end" 2 b x)",
                  "nil");
    loader.expect(kIncrementXY, "1 1");
    server::Storage& sequencer = cluster.world().machine(kSequencer).node()->storage();
    return sequencer.indexing().engine().status().marked_keys == 0;
  });
}

TEST_CASE("index waits: a forwarded EXEC outlasts the request timeout", "[sim][stories]") {
  tell("search: a request times out while it waits for an index", [] {
    ScriptedCluster cluster({.settings = {{"request-timeout", "1500"}},
                             .tiny_limit = "search: tiny slices",
                             .is_unsplit = true});
    Connection& client = cluster.connect(kCoordinator);
    Connection& other = cluster.connect(kCoordinator);
    other.expect(kFill, "nil");
    std::string replies;
    cluster.with_fault_point("search: background work is slow", [&] {
      other.expect(kCreate, "OK");
      client.send_pipeline({"MULTI", "INCR n", "FT.SEARCH i * LIMIT 0 0", "EXEC"});
      // Each new field starts the build over.
      for (uint64_t ms = 0; ms < 2500; ms += 4 * kSettleMs) {
        cluster.run(3 * kSettleMs);
        other.expect("FT.ALTER i SCHEMA ADD f" + std::to_string(ms) + " TAG", "OK");
      }
      other.expect("INCR n", "1");
      replies = client.replies();
    });
    return replies == "OK, QUEUED, QUEUED, 2 2000";
  });
}

TEST_CASE("index waits: a split waits for a forwarded EXEC, and pauses nobody", "[sim][stories]") {
  tell("split: the hold begins beside a waiting EXEC", [] {
    ScriptedCluster cluster({.tiny_limit = "search: tiny slices", .is_unsplit = true});
    Connection& client = cluster.connect(kCoordinator);
    Connection& other = cluster.connect(kCoordinator);
    other.expect(kFill, "nil");
    bool is_served = true;
    cluster.with_fault_point("search: background work is slow", [&] {
      other.expect(kCreate, "OK");
      client.send_pipeline({"MULTI", "INCR n", "FT.SEARCH i * LIMIT 0 0", "EXEC"});
      cluster.begin_split();
      for (int field = 0; field < 10 && is_served; ++field) {
        other.send("FT.ALTER i SCHEMA ADD f" + std::to_string(field) + " TAG");
        cluster.run();
        is_served = other.has_reply() && other.replies() == "OK";
      }
    });
    if (!is_served) return false;
    other.expect("INCR n", "1");
    cluster.await_split();
    return client.replies() == "OK, QUEUED, QUEUED, 2 2000";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::index_waits_test
