#include "cluster/data/primary/deferred_requests.h"

#include <catch2/catch.hpp>

namespace quoris::data {
namespace {

// Requests whose replies have the size of a whole turn if their id is below 100.
struct Deferring {
  void add(std::string_view client, uint64_t id, uint64_t now_us = 0) {
    REQUIRE(deferred.add(NodeNumber{2}, client, {.where = {}, .id = id, .content = "GET"}, now_us));
  }

  std::vector<uint64_t> serve(size_t room, uint64_t now_us = 0) {
    std::vector<uint64_t> ran;
    deferred.serve([&](NodeNumber /*from*/, const Request& /*one*/) { return ran.size() < room; },
                   [&](NodeNumber /*from*/, Request&& request) {
                     ran.push_back(request.id);
                     return request.id < 100 ? DeferredRequests::kBytesOfTurn : 1;
                   },
                   now_us);
    return ran;
  }

  DeferredRequests deferred;
};

}  // namespace

TEST_CASE("deferred requests: clients take turns by the bytes of their replies", "[data]") {
  Deferring test;
  for (const uint64_t id : {1, 2, 3}) test.add("heavy", id);
  for (const uint64_t id : {101, 102, 103}) test.add("light", id);
  CHECK(test.serve(1) == std::vector<uint64_t>{1});
  CHECK(test.serve(0).empty());
  CHECK(test.serve(9) == std::vector<uint64_t>{101, 102, 103, 2, 3});
  CHECK(test.deferred.empty());
  CHECK(test.deferred.memory() == 0);
}

TEST_CASE("deferred requests: only a queue that has not moved is given up, whole", "[data]") {
  constexpr uint64_t kLaterUs = 2'000'000;
  Deferring test;
  for (const uint64_t id : {1, 2}) test.add("moving", id);
  test.add("stalled", 3);
  test.add("stalled", 4, kLaterUs);
  CHECK(test.serve(1, kLaterUs) == std::vector<uint64_t>{1});
  CHECK(test.deferred.take_stalled(kLaterUs, kLaterUs).empty());
  const auto stalled = test.deferred.take_stalled(kLaterUs + 1, kLaterUs);
  REQUIRE(stalled.size() == 2);
  CHECK(stalled[0].request.id == 3);
  CHECK(stalled[1].request.id == 4);
  CHECK(test.serve(9) == std::vector<uint64_t>{2});
  CHECK(test.deferred.memory() == 0);
}

}  // namespace quoris::data
