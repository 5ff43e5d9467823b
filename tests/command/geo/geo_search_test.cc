// GEOSEARCH with COUNT, which drops members while it searches. The oracle's replies are in
// redis-tests.
#include <string>
#include <vector>

#include "tests/command/data_bench.h"

namespace quoris::command::geo_search_test {
namespace {

TEST_CASE("geosearch: COUNT returns the beginning of the full result", "[command]") {
  testing::Bench bench;
  std::vector<std::string> words = {"GEOADD", "g"};
  for (int i = 0; i < 600; ++i) {
    // Many members share a place.
    words.push_back(std::to_string(10 + static_cast<double>(bench.rng.below(15)) / 100));
    words.push_back(std::to_string(50 + static_cast<double>(bench.rng.below(15)) / 100));
    words.push_back("m" + std::to_string(i));
  }
  bench.run(words);
  for (const char* const options :
       {"BYRADIUS 7 km ASC", "BYRADIUS 7 km DESC", "BYBOX 9 12 km ASC", "BYBOX 9 12 km DESC"}) {
    const std::string search = std::string("GEOSEARCH g FROMLONLAT 10.07 50.07 ") + options;
    const std::string all = bench(search);
    for (const char* const count : {"1", "2", "7", "50"}) {
      INFO(options << " COUNT " << count);
      const std::string some = bench(search + " COUNT " + count);
      CHECK(some ==
            std::string("*") + count + all.substr(all.find(' '), some.size() - some.find(' ')));
    }
  }
}

}  // namespace
}  // namespace quoris::command::geo_search_test
