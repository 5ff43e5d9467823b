#include "server/stats/space_saving.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>

#include "server/stats/hot_keys.h"
#include "tests/server/monitoring/zipf.h"

namespace quoris::server::space_saving_test {
namespace {

TEST_CASE("space-saving: finds the most frequent keys of a Zipf stream, and never overstates them",
          "[server][hotkeys]") {
  ZipfKeys keys(10'000, 1.0, 7);
  SpaceSaving sketch;
  std::map<std::string, uint64_t> truth;
  for (int i = 0; i < 200'000; ++i) {
    const std::string key = keys.next();
    ++truth[key];
    sketch.add(key, 1, false);
  }
  CHECK(sketch.uses().size() == SpaceSaving::kPlaces);
  for (const KeyUse& use : sketch.uses()) CHECK(use.total() <= truth[use.key]);
  const std::vector<KeyUse> found = most_used(sketch.uses(), 10);
  REQUIRE(found.size() == 10);
  for (size_t rank = 0; rank < found.size(); ++rank) {
    CHECK(found[rank].key == ZipfKeys::name(rank));
    CHECK(found[rank].total() * 100 >= truth[found[rank].key] * 95);
  }
}

TEST_CASE("space-saving: a frequent key stays while thousands of others come once",
          "[server][hotkeys]") {
  SpaceSaving sketch;
  for (int i = 0; i < 50'000; ++i) {
    sketch.add("once:" + std::to_string(i), 1, false);
    if (i % 20 == 0) sketch.add("hot", 1, true);
  }
  const std::vector<KeyUse> found = most_used(sketch.uses(), 1);
  REQUIRE(found.size() == 1);
  CHECK(found[0].key == "hot");
  CHECK(found[0].reads == 0);
  CHECK(found[0].writes > 2'000);
  CHECK(found[0].writes <= 2'500);
}

TEST_CASE("space-saving: long keys are told apart and shown cut", "[server][hotkeys]") {
  SpaceSaving sketch;
  const std::string long_key(1'000, 'k');
  sketch.add(long_key + "a", 2, false);
  sketch.add(long_key + "b", 1, false);
  REQUIRE(sketch.uses().size() == 2);
  CHECK(sketch.uses()[0].key == std::string(128, 'k') + "... (873 more bytes)");
  CHECK(sketch.uses()[0].reads == 2);
}

}  // namespace
}  // namespace quoris::server::space_saving_test
