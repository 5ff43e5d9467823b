#include "routing/sort_patterns.h"

#include <catch2/catch.hpp>
#include <vector>

#include "admin/rows/rows.h"

namespace quoris::server::sort_patterns_test {
namespace {

// Of a list {k}l that is sorted.
bool stays(std::vector<std::string_view> arguments) {
  static const command::CommandTable table(command_families());
  const command::Command* command = table.find(arguments[0]);
  REQUIRE(command != nullptr);
  return patterns_stay_in(key_slot::slot_of("{k}l"), *command, arguments);
}

}  // namespace

TEST_CASE("SORT's patterns: keys are near if the hash tag stands before the star", "[server]") {
  CHECK(stays({"SORT", "{k}l"}));
  CHECK(stays({"SORT", "{k}l", "BY", "{k}w_*", "GET", "#", "GET", "x{k}_*->field"}));
  CHECK_FALSE(stays({"SORT", "{k}l", "BY", "w_*"}));
  CHECK_FALSE(stays({"SORT", "{k}l", "BY", "{j}w_*"}));
  CHECK_FALSE(stays({"SORT_RO", "{k}l", "GET", "w_*"}));
  // An element may bring a tag of its own, or be one.
  CHECK_FALSE(stays({"SORT", "{k}l", "GET", "*{k}"}));
  CHECK_FALSE(stays({"SORT", "{k}l", "GET", "{*}"}));
  CHECK_FALSE(stays({"SORT", "{k}l", "GET", "{}{k}*"}));
}

TEST_CASE("SORT's patterns: without a star, and behind other options, no key is read", "[server]") {
  CHECK(stays({"SORT", "{k}l", "BY", "nosort"}));
  CHECK(stays({"SORT", "{k}l", "LIMIT", "GET", "*", "STORE", "GET", "*"}));
  CHECK(stays({"SORT", "{k}l", "GET"}));
  CHECK(stays({"GET", "BY", "x*"}));
}

}  // namespace quoris::server::sort_patterns_test
