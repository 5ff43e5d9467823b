#include "server/exec/repeatable_clock.h"

#include <catch2/catch.hpp>

#include "tests/fails_with.h"

namespace quoris::server {

TEST_CASE("repeatable clock: a rerun gets the same times, then the real time", "[server]") {
  fails_with("overload: a rerun gets another TIME");
  RepeatableClock clock(1'000);
  CHECK(clock.read(1'000) == 1'000);
  CHECK(clock.read(1'000) == 1'001);
  CHECK(clock.read(5'000) == 5'000);
  clock.rewind();
  for (const int64_t expected_us : {1'000, 1'001, 5'000, 9'000}) {
    CHECK(clock.read(9'000) == expected_us);
  }
}

}  // namespace quoris::server
