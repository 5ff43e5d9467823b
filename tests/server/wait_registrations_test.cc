#include "routing/blocking/wait_registrations.h"

#include <catch2/catch.hpp>

namespace quoris::server {

TEST_CASE("wait registrations: keys that share a bucket stay apart", "[server]") {
  constexpr size_t kKeyCount = 5'000;
  const NodeNumber first{1};
  const NodeNumber second{2};
  WaitRegistrations table(2);
  for (size_t i = 0; i < kKeyCount; ++i) {
    table.add(DbIndex{0}, std::to_string(i), first, SIZE_MAX);
    table.add(DbIndex{0}, std::to_string(i), second, SIZE_MAX);
    table.add(DbIndex{1}, std::to_string(i), second, SIZE_MAX);
  }
  CHECK(table.size() == 3 * kKeyCount);
  table.age();
  for (size_t i = 0; i < kKeyCount; ++i) {
    REQUIRE(table.take(DbIndex{0}, std::to_string(i)) == std::set{first, second});
    REQUIRE(table.take(DbIndex{0}, std::to_string(i)).empty());
  }
  CHECK(table.keys_in(DbIndex{0}).empty());
  CHECK(table.keys_in(DbIndex{1}).size() == kKeyCount);

  table.add(DbIndex{1}, "7", second, SIZE_MAX);
  table.age();
  CHECK(table.keys_in(DbIndex{1}) == std::vector<std::string>{"7"});
  table.age();
  CHECK(table.size() == 0);
  CHECK(table.memory() == 0);
}

TEST_CASE("wait registrations: a lease keeps them until most are obsolete", "[server]") {
  const NodeNumber node{1};
  WaitRegistrations table(4);
  const auto renew_for = [&](int seconds, uint64_t queues) {
    for (; seconds > 1; --seconds) {
      table.renew(node, queues, 0);
      table.age();
    }
    return table.renew(node, queues, 0).generation;
  };
  const uint64_t first = renew_for(1, 3);
  for (const char* key : {"a", "b", "c"}) table.add(DbIndex{0}, key, node, SIZE_MAX);
  CHECK(renew_for(100, 3) == first);
  CHECK(renew_for(100, 2) == first);
  CHECK_FALSE(table.may_expire(node));
  CHECK(table.size() == 3);

  const uint64_t second = renew_for(1, 1);
  CHECK(second != first);
  table.add(DbIndex{0}, "b", node, SIZE_MAX);
  CHECK(renew_for(100, 1) == second);
  CHECK(table.keys_in(DbIndex{0}) == std::vector<std::string>{"b"});

  for (int second_of_silence = 0; second_of_silence < 4; ++second_of_silence) table.age();
  CHECK(table.size() == 0);
  CHECK(table.lease_of(node) == nullptr);
}

}  // namespace quoris::server
