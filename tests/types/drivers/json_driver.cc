#include <string>
#include <vector>

#include "tests/types/driver.h"

namespace quoris::types::testing::json_driver {
namespace {

// Returns `count` members or elements, without their brackets.
std::string items(size_t count, bool has_names, Rng& rng) {
  std::string text;
  for (size_t i = 0; i < count; ++i) {
    if (i > 0) text += ',';
    if (has_names) text += "\"m" + std::to_string(i) + "\":";
    text += R"({"n":)" + std::to_string(rng.below(1'000'000)) + R"(,"s":"some text"})";
  }
  return text;
}

std::vector<CommandLine> create(const std::string& key, size_t size, Rng& rng) {
  return {{"JSON.SET", key, "$",
           R"({"text":"a","flag":true,"map":{)" + items(size / 2, true, rng) +
               R"(},"deep":{"list":[)" + items(size / 2, false, rng) + "]}}"}};
}

CommandLine change(const std::string& key, Rng& rng) {
  const auto below = [&rng](uint64_t bound) { return std::to_string(rng.below(bound)); };
  const std::string index = below(rng.below(2) == 0 ? 3 : kLargeSize / 2);
  // These are rare, and take a small document to the large form and back.
  if (rng.below(25) == 0) return {"JSON.SET", key, "$.extra", "[" + items(250, false, rng) + "]"};
  const std::vector<CommandLine> choices = {
      {"JSON.SET", key, "$.map.m" + index, below(100)},
      {"JSON.SET", key, "$.map.new" + index, "[1.5,null]"},
      {"JSON.MSET", key, "$.pair", R"({"x":0})", key, "$.pair.x", below(100)},
      {"JSON.MERGE", key, "$.map", "{\"m" + index + R"(":null,"m1":{"k":)" + below(9) + "}}"},
      {index.size() == 1 ? "JSON.FORGET" : "JSON.DEL", key, "$.map.m" + index},
      {"JSON.DEL", key, "$.deep.list[" + index + "::300]"},
      {"JSON.CLEAR", key, "$.extra"},
      {"JSON.TOGGLE", key, "$.flag"},
      {"JSON.NUMINCRBY", key, "$.deep.list[" + index + ",0].n", "1"},
      {"JSON.NUMMULTBY", key, "$.deep.list[0].n", "-1"},
      {"JSON.NUMPOWBY", key, "$.deep.list[1].n", "0"},
      {"JSON.STRAPPEND", key, "$.text", "\"" + below(100) + "\""},
      {"JSON.ARRAPPEND", key, "$.deep.list", below(100), "{}"},
      {"JSON.ARRINSERT", key, "$.deep.list", index, "\"inserted\""},
      {"JSON.ARRPOP", key, "$.deep.list", index},
      {"JSON.ARRTRIM", key, "$.deep.list", "1", "-2"}};
  return choices[rng.below(choices.size())];
}

std::vector<CommandLine> read(const std::string& key) { return {{"JSON.GET", key}}; }

const DriverRegistration kRegistration(
    {.type = store::Type::json, .create = &create, .change = &change, .read = &read});

}  // namespace
}  // namespace quoris::types::testing::json_driver
