#include "cluster/data/hints/version_table.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>

#include "base/hash.h"
#include "sim/env/sim_env.h"

namespace quoris::data::version_table_test {

TEST_CASE("version table: agrees with a map through growth and purges", "[data]") {
  sim::SimRng rng(1);
  VersionTable table;
  std::map<uint64_t, uint64_t> model;
  for (uint64_t step = 1; step <= 5'000; ++step) {
    // The highest hashes wrap around the end of the array.
    const uint64_t hash = step % 8 == 0 ? ~rng.below(20) : mix_bits(rng.below(1'000));
    const uint64_t version = step + rng.below(300);
    REQUIRE(table.find(hash) == model[hash]);
    REQUIRE(table.raise(hash, version) == (model[hash] == 0));
    model[hash] = std::max(model[hash], version);
    if (step % 500 != 0) continue;
    const uint64_t until = step == 2'000 ? UINT64_MAX : table.median_version();
    const size_t dropped =
        std::erase_if(model, [until](const auto& one) { return one.second <= until; });
    REQUIRE(dropped >= model.size());
    REQUIRE(table.drop_until(until) == dropped);
    std::vector<KeyVersion> expected;
    for (const auto& [key, newest] : model) expected.push_back({.hash = key, .version = newest});
    REQUIRE(table.sorted() == expected);
  }
}

}  // namespace quoris::data::version_table_test
