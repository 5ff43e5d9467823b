// The limits and the order of request queues under overload.
#include <catch2/catch.hpp>
#include <vector>

#include "cluster/data/primary/queue_limit.h"
#include "cluster/data/transactions/transaction_queue.h"

namespace quoris::data {
namespace {

constexpr NodeNumber kOverloader{2};

// A request whose connection has `first` as its oldest open request. The tens name the connection.
Request pipelined_request(uint64_t id, uint64_t first) {
  Request request;
  request.id = id;
  request.retry =
      RetryInfo{.connection = id / 10, .floor = 1, .previous = 0, .first = first, .lookup = {}};
  return request;
}

void add_transactions(TransactionQueue& queue, const std::vector<uint64_t>& ids) {
  for (const uint64_t id : ids) {
    queue.add({.from = kOverloader, .request = pipelined_request(id, id)});
  }
}

// Takes a batch, of which `count` requests commit. Returns their ids.
std::vector<uint64_t> commit_transactions(TransactionQueue& queue, int count) {
  Transactions batch;
  queue.fill(batch, [](Transaction&) { return TransactionQueue::Choice::run; });
  Transactions rest;
  rest.splice(rest.end(), batch, std::next(batch.begin(), count), batch.end());
  queue.put_back(rest);
  queue.note_served(batch);
  std::vector<uint64_t> ids;
  ids.reserve(batch.size());
  for (const Transaction& one : batch) ids.push_back(one.request.id);
  return ids;
}

}  // namespace

TEST_CASE("overload: only a connection's oldest request may use the reserve", "[data]") {
  QueueLimit limit({.requests = 10, .bytes = 100});
  CHECK(limit.admit(kOverloader, pipelined_request(12, 11), {.requests = 9, .bytes = 99}));
  CHECK_FALSE(limit.admit(kOverloader, pipelined_request(13, 11), {.requests = 10, .bytes = 0}));
  CHECK_FALSE(limit.admit(kOverloader, pipelined_request(22, 21), {.requests = 1, .bytes = 100}));
  CHECK(limit.admit(kOverloader, pipelined_request(31, 31), {.requests = 39, .bytes = 399}));
  CHECK_FALSE(limit.admit(kOverloader, pipelined_request(41, 41), {.requests = 40, .bytes = 0}));
}

TEST_CASE("overload: a refusal holds back only its connection's later requests", "[data]") {
  QueueLimit limit({.requests = 10, .bytes = 100});
  const auto is_held = [&](uint64_t id, uint64_t first) {
    return limit.follows_refused(kOverloader, pipelined_request(id, first));
  };
  limit.note_refused(kOverloader, pipelined_request(12, 11));
  CHECK_FALSE(is_held(11, 11));
  CHECK_FALSE(is_held(21, 21));
  CHECK(is_held(13, 11));
  CHECK(is_held(14, 12));
  SECTION("until it is sent again") {
    CHECK_FALSE(is_held(12, 12));
    CHECK_FALSE(is_held(13, 12));
  }
  SECTION("until it has timed out") { CHECK_FALSE(is_held(13, 13)); }
  SECTION("until its node restarts") {
    limit.forget(kOverloader);
    CHECK_FALSE(is_held(13, 11));
  }
}

TEST_CASE("overload: connections take turns at the sequencer", "[data]") {
  using Ids = std::vector<uint64_t>;
  TransactionQueue queue;
  add_transactions(queue, {11, 12, 13, 14, 15, 21, 22});
  CHECK(commit_transactions(queue, 3) == Ids{11, 21, 12});
  add_transactions(queue, {16, 31, 32});
  CHECK(commit_transactions(queue, 3) == Ids{22, 13, 31});
  // New connections don't starve the pipelines either.
  add_transactions(queue, {41, 51});
  CHECK(commit_transactions(queue, 6) == Ids{14, 32, 41, 51, 15, 16});
  CHECK(queue.size() == 0);
}

}  // namespace quoris::data
