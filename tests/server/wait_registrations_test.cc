#include "routing/blocking/wait_registrations.h"

#include <catch2/catch.hpp>

namespace quoris::server {

TEST_CASE("wait registrations: keys that share a bucket stay apart", "[server]") {
  constexpr size_t kKeyCount = 5'000;
  const NodeNumber first{1};
  const NodeNumber second{2};
  WaitRegistrations table;
  for (size_t i = 0; i < kKeyCount; ++i) {
    table.add(DbIndex{0}, std::to_string(i), first, SIZE_MAX);
    table.add(DbIndex{0}, std::to_string(i), second, SIZE_MAX);
    table.add(DbIndex{1}, std::to_string(i), second, SIZE_MAX);
  }
  CHECK(table.size() == 3 * kKeyCount);
  table.age(2);
  for (size_t i = 0; i < kKeyCount; ++i) {
    REQUIRE(table.take(DbIndex{0}, std::to_string(i)) == std::set{first, second});
    REQUIRE(table.take(DbIndex{0}, std::to_string(i)).empty());
  }
  CHECK(table.keys_in(DbIndex{0}).empty());
  CHECK(table.keys_in(DbIndex{1}).size() == kKeyCount);

  table.add(DbIndex{1}, "7", second, SIZE_MAX);
  table.age(2);
  CHECK(table.keys_in(DbIndex{1}) == std::vector<std::string>{"7"});
  table.age(2);
  CHECK(table.size() == 0);
  CHECK(table.memory() == 0);
}

}  // namespace quoris::server
