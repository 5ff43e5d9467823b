#include "base/chained_table.h"

#include <catch2/catch.hpp>
#include <map>

#include "tests/store/test_rng.h"

namespace quoris::chained_table_test {
namespace {

struct Node {
  uint64_t key = 0;
  Node* next_in_table = nullptr;

  // Three keys share each hash.
  [[nodiscard]] uint64_t table_hash() const { return key / 3; }
};

Node* look_up(const ChainedTable<Node>& table, uint64_t key) {
  return table.find(Node{.key = key}.table_hash(),
                    [key](const Node& node) { return node.key == key; });
}

TEST_CASE("chained table: random operations give what a map gives", "[base]") {
  const uint64_t seed = GENERATE(range<uint64_t>(1, 3));
  INFO("seed " << seed);
  store::testing::TestRng rng(seed);
  ChainedTable<Node> table;
  std::map<uint64_t, Node> model;
  // The first round grows the table so far that it shrinks when it is emptied.
  for (const uint64_t keys : {uint64_t{20'000}, uint64_t{50}}) {
    for (int step = 0; step < 8'000; ++step) {
      const uint64_t key = rng.next() % keys;
      const auto [place, is_new] = model.try_emplace(key, Node{.key = key});
      REQUIRE(look_up(table, key) == (is_new ? nullptr : &place->second));
      if (is_new) {
        table.insert(place->second);
      } else {
        table.erase(place->second);
        model.erase(place);
      }
    }
    REQUIRE(table.size() == model.size());
    for (auto& [key, node] : model) {
      REQUIRE(look_up(table, key) == &node);
      table.erase(node);
    }
    REQUIRE(table.size() == 0);
    model.clear();
  }
}

}  // namespace
}  // namespace quoris::chained_table_test
