#include "sim/check/transaction_history.h"

#include <catch2/catch.hpp>
#include <string>
#include <utility>
#include <vector>

namespace quoris::sim {

namespace {

using Catch::Contains;
using Catch::StartsWith;

// The lists x and y, in partitions 0 and 1.
struct TwoPartitions {
  using Elements = std::vector<TransactionHistory::Element>;
  using Step = TransactionHistory::Step;
  using Route = TransactionHistory::Route;
  using Transaction = TransactionHistory::Transaction;

  static constexpr size_t kX = 0;
  static constexpr size_t kY = 1;

  static Step append(size_t list, TransactionHistory::Element element) {
    return {.kind = Step::Kind::append, .list = list, .elements = {element}};
  }

  static Step read(size_t list, Elements elements) {
    return {.kind = Step::Kind::read_all, .list = list, .elements = std::move(elements)};
  }

  // By default it is acknowledged, and concurrent with all others.
  void add(std::vector<Step> steps, Transaction transaction = {.outcome = Outcome::ok}) {
    transaction.steps = std::move(steps);
    history.transactions.push_back(std::move(transaction));
  }

  static Transaction during(uint64_t from_us, uint64_t to_us) {
    return {.outcome = Outcome::ok, .sent_us = from_us, .ended_us = to_us};
  }

  static Transaction pipelined(Route route, size_t partition) {
    return {.connection = 1, .route = route, .partition = partition, .outcome = Outcome::ok};
  }

  [[nodiscard]] std::string violation(Elements x, Elements y) {
    history.lists = {{.name = "x", .final_elements = std::move(x)},
                     {.name = "y", .final_elements = std::move(y)}};
    const std::string text = history.check_origins();
    return text.empty() ? history.check_order() : text;
  }

  TransactionHistory history;
};

TEST_CASE_METHOD(TwoPartitions, "transaction history: a serial run is valid", "[sim]") {
  add({read(kX, {}), append(kX, 1), append(kX, 2), read(kX, {1, 2}), append(kY, 3)}, during(1, 2));
  add({{.kind = Step::Kind::read_last, .list = kX, .elements = {2}}, append(kY, 4)}, during(3, 4));
  add({{.kind = Step::Kind::read_length, .list = kY, .length = 2}}, during(5, 6));
  add({append(kX, 5)}, {.outcome = Outcome::refused});
  add({append(kX, 6), append(kY, 7)}, {.outcome = Outcome::unknown});
  CHECK(violation({1, 2}, {3, 4}).empty());
  CHECK(violation({1, 2, 6}, {3, 4, 7}).empty());
  CHECK_THAT(violation({1, 2, 6}, {3, 4}), StartsWith("partial transaction"));
  CHECK_THAT(violation({1, 2}, {3}), StartsWith("lost append"));
  CHECK_THAT(violation({1, 2, 5}, {3, 4}), StartsWith("aborted read"));
  CHECK_THAT(violation({1, 2, 2}, {3, 4}), StartsWith("duplicate"));
  CHECK_THAT(violation({1, 2, 7}, {3, 4}), StartsWith("wrong list"));
  CHECK_THAT(violation({1, 2, 8}, {3, 4}), Contains("nobody appended"));
}

TEST_CASE_METHOD(TwoPartitions, "transaction history: reads must fit the final lists", "[sim]") {
  add({append(kX, 1), append(kX, 2)});
  add({append(kX, 3)});
  add({append(kX, 4)}, {.outcome = Outcome::refused});
  const auto [step, anomaly] = GENERATE(table<Step, std::string>({
      {read(kX, {3}), "incompatible order"},
      {read(kX, {1}), "intermediate read"},
      {read(kX, {1, 2, 4}), "aborted read"},
      {read(kX, {1, 1}), "duplicate"},
      {Step{.kind = Step::Kind::read_last, .list = kX, .elements = {1}}, "intermediate read"},
      {Step{.kind = Step::Kind::read_length, .list = kX, .length = 4}, "incompatible order"},
  }));
  add({step});
  CHECK_THAT(violation({1, 2, 3}, {}), StartsWith(anomaly));
}

TEST_CASE_METHOD(TwoPartitions, "transaction history: nothing gets between steps", "[sim]") {
  add({read(kX, {}), append(kX, 1)});
  add({append(kX, 2)});
  CHECK(violation({1, 2}, {}).empty());
  CHECK_THAT(violation({2, 1}, {}), StartsWith("not isolated"));
  history.transactions[1].steps[0].length = 1;
  CHECK_THAT(violation({1, 2}, {}), StartsWith("incompatible order"));
}

TEST_CASE_METHOD(TwoPartitions, "transaction history: a cycle names its edges", "[sim]") {
  SECTION("write cycle") {
    add({append(kX, 1), append(kY, 2)});
    add({append(kX, 3), append(kY, 4)});
    CHECK(violation({3, 1}, {4, 2}).empty());
    CHECK_THAT(violation({1, 3}, {4, 2}), Contains("ww on x") && Contains("ww on y"));
  }
  SECTION("circular information flow") {
    add({append(kX, 1), read(kY, {2})});
    add({append(kY, 2), read(kX, {1})});
    CHECK_THAT(violation({1}, {2}), Contains("wr on x") && Contains("wr on y"));
  }
  SECTION("read skew") {
    add({append(kX, 1), append(kY, 2)});
    add({read(kX, {1}), read(kY, {})});
    CHECK_THAT(violation({1}, {2}), Contains("wr on x") && Contains("rw on y"));
  }
  SECTION("write skew") {
    add({read(kX, {}), append(kY, 1)});
    add({read(kY, {}), append(kX, 2)});
    CHECK_THAT(violation({2}, {1}), Contains("rw on x") && Contains("rw on y"));
  }
}

TEST_CASE_METHOD(TwoPartitions, "transaction history: a stale read gives a short cycle", "[sim]") {
  constexpr uint64_t kAppends = 20'000;
  Elements all;
  for (uint64_t element = 1; element <= kAppends; ++element) {
    add({append(kX, element)}, during(2 * element, 2 * element + 1));
    all.push_back(element);
  }
  add({read(kX, {})}, during(3, 3 * kAppends));
  CHECK(violation(all, {}).empty());
  history.transactions.back().sent_us = 3 * kAppends;
  CHECK_THAT(violation(all, {}), StartsWith("cycle of 2") && Contains("real time"));
}

TEST_CASE_METHOD(TwoPartitions, "transaction history: what may overtake in a pipeline", "[sim]") {
  using enum TransactionHistory::Route;
  const auto [first, second, second_partition, may_overtake] =
      GENERATE(table<Route, Route, size_t, bool>({
          {partition, partition, 0, true},
          {partition, script, 0, false},
          {script, partition, 0, false},
          {partition, partition, 1, true},
          {script, script, 1, true},
          {partition, sequencer, 1, false},
          {sequencer, partition, 1, false},
          {sequencer, sequencer, 1, false},
          {partition, redirected, 1, false},
          {redirected, partition, 1, true},
          {redirected, partition, 0, false},
          {redirected, sequencer, 1, false},
      }));
  add({append(kX, 1)}, pipelined(first, 0));
  add({append(kY, 2)}, pipelined(second, second_partition));
  add({read(kX, {}), read(kY, {2})});
  CHECK(violation({1}, {2}).empty() == may_overtake);
  for (Transaction& transaction : history.transactions) transaction.is_strict = true;
  CHECK_THAT(violation({1}, {2}), Contains("(connection)"));
}

TEST_CASE_METHOD(TwoPartitions, "transaction history: order within a partition", "[sim]") {
  add({append(kX, 1)}, pipelined(Route::partition, 0));
  add({append(kY, 2)}, pipelined(Route::partition, 0));
  add({append(kX, 3)}, pipelined(Route::partition, 0));
  add({read(kX, {}), read(kY, {2})});
  CHECK(violation({1, 3}, {2}).empty());
  CHECK_THAT(violation({3, 1}, {2}), Contains("(connection)"));
  history.orders_partitions = true;
  CHECK_THAT(violation({1, 3}, {2}), Contains("(connection)"));
}

TEST_CASE_METHOD(TwoPartitions, "transaction history: -UNCERTAIN is final", "[sim]") {
  add({append(kX, 1)}, {.outcome = Outcome::unknown, .is_final = true, .ended_us = 10});
  add({read(kX, {})}, during(20, 30));
  CHECK(violation({}, {}).empty());
  CHECK_THAT(violation({1}, {}), Contains("finality"));
  Transaction& failed = history.transactions[0];
  SECTION("not after a broken connection") { failed.is_final = false; }
  SECTION("not at another node") { failed.node = 1; }
  SECTION("not at another process") { failed.life = 1; }
  SECTION("not at another partition") { failed.partition = 1; }
  SECTION("not between the sequencer and a partition") {
    failed.route = Route::sequencer;
    failed.connection = history.transactions[1].connection = 1;
    CHECK_THAT(violation({1}, {}), Contains("(connection)"));
    failed.connection = 2;
  }
  CHECK(violation({1}, {}).empty());
}

TEST_CASE_METHOD(TwoPartitions, "transaction history: an unanswered script may use any list",
                 "[sim]") {
  add({append(TransactionHistory::kUnknownList, 1)}, {.outcome = Outcome::unknown});
  CHECK(violation({}, {}).empty());
  CHECK(violation({}, {1}).empty());
  CHECK_THAT(violation({1}, {1}), StartsWith("wrong list"));
}

TEST_CASE_METHOD(TwoPartitions, "transaction history: a loss excuses only its lists", "[sim]") {
  add({append(kX, 1), append(kY, 2)});
  CHECK_THAT(violation({1}, {}), StartsWith("lost append"));
  CHECK(history.check_order({kY}).empty());
  CHECK_THAT(history.check_order({kX}), StartsWith("lost append"));
}

}  // namespace

}  // namespace quoris::sim
