// The limits and the order of request queues under overload.
#include <catch2/catch.hpp>
#include <vector>

#include "cluster/data/primary/queue_limit.h"
#include "cluster/data/transactions/transaction_queue.h"
#include "tests/fails_with.h"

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
  queue.fill(batch, SIZE_MAX, [](Transaction&) { return TransactionQueue::Choice::run; });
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
  fails_with("overload: a full queue has no reserve");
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
  fails_with("overload: transactions run in the order of arrival");
  using Ids = std::vector<uint64_t>;
  TransactionQueue queue;
  add_transactions(queue, {10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 21, 22});
  CHECK(commit_transactions(queue, 9) == Ids{10, 11, 12, 13, 14, 15, 16, 17, 21});
  // New connections join the next round, so they don't starve the pipelines either.
  add_transactions(queue, {31, 23});
  CHECK(commit_transactions(queue, 5) == Ids{22, 18, 19, 31, 23});
  CHECK(queue.size() == 0);
}

TEST_CASE("overload: batches grow while their requests are quick and small", "[data]") {
  TransactionQueue queue;
  const auto size_of_batch = [&queue](size_t request_bytes, size_t committed_max) {
    for (uint64_t id = 0; id < 2'000; ++id) {
      Transaction one{.from = kOverloader, .request = pipelined_request(id, id)};
      one.request.content.resize(request_bytes);
      queue.add(std::move(one));
    }
    Transactions batch;
    queue.fill(batch, SIZE_MAX, [](Transaction&) { return TransactionQueue::Choice::run; });
    const size_t size = batch.size();
    batch.resize(std::min(size, committed_max));
    queue.note_served(batch);
    queue.drop_if([](const Transaction&) { return true; });
    return size;
  };
  CHECK(size_of_batch(10, 2'000) == 256);
  CHECK(size_of_batch(10, 2'000) == 512);
  CHECK(size_of_batch(10, 2'000) == 1'024);
  CHECK(size_of_batch(1'024, 2'000) == 512);
  CHECK(size_of_batch(10, 100) == 1'024);
  CHECK(size_of_batch(10, 100) == 256);
}

}  // namespace quoris::data
