#include "cluster/data/transactions/batch_delay.h"

#include <catch2/catch.hpp>

namespace quoris::data::batch_delay_test {
namespace {

// Commits a batch within 4 ms, and returns the time of the replies.
uint64_t commit(BatchDelay& delay, uint64_t now_us, size_t requests) {
  delay.on_decided(now_us, requests);
  delay.on_committed(now_us + 4'000);
  return now_us + 4'000;
}

}  // namespace

TEST_CASE("batch delay: it lasts until the last client is back, or for half a commit", "[data]") {
  BatchDelay delay;
  const uint64_t now_us = commit(delay, 1'000, 3);
  for (int i = 0; i < 3; ++i) {
    CHECK(delay.until_us(1) == now_us + 2'000);
    CHECK(delay.until_us(1'000) == 0);
    delay.on_request(now_us + 100);
  }
  CHECK(delay.until_us(3) == 0);
}

TEST_CASE("batch delay: there is none while clients come back late", "[data]") {
  BatchDelay delay;
  uint64_t now_us = commit(delay, 1'000, 2);
  for (int i = 0; i < 2; ++i) delay.on_request(now_us + 2'500);
  now_us = commit(delay, now_us + 3'000, 2);
  CHECK(delay.until_us(1) == 0);
  delay.on_request(now_us + 100);
  now_us = commit(delay, now_us + 3'000, 2);
  CHECK(delay.until_us(1) == now_us + 2'000);
}

}  // namespace quoris::data::batch_delay_test
