// Forwarded requests that wait for the primary's indexes: docs/internals/search.md.
#include <catch2/catch.hpp>

#include "server/storage/indexing.h"
#include "tests/fails_with.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::index_waits_test {
namespace {

constexpr const char* kCreate = "FT.CREATE i PREFIX 1 d SCHEMA t TAG";
constexpr const char* kFill =
    R"(EVAL "for i = 1, 2000 do redis.call('HSET', 'd' .. i, 't', 'a') end" 0)";

TEST_CASE("index waits: a forwarded write waits for its client's earlier ones", "[sim][stories]") {
  tell("search: a remote writer is not throttled", [] {
    ScriptedCluster cluster({.is_unsplit = true, .tiny_limit = "search: tiny slices"});
    Connection& loader = cluster.connect(kCoordinator);
    loader.expect(kCreate, "OK");
    loader.expect(kFill, "nil");
    loader.expect("SET a 1", "OK");
    return cluster.world()
               .machine(kSequencer)
               .node()
               .storage()
               .indexing()
               .engine()
               .status()
               .marked_keys == 0;
  });
}

}  // namespace
}  // namespace quoris::sim::stories::index_waits_test
