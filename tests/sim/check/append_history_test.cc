#include "sim/check/append_history.h"

#include <catch2/catch.hpp>
#include <initializer_list>
#include <string>

namespace quoris::sim {

namespace {

using Catch::Contains;

// Two logs. Operations that name a connection share one client.
struct TwoLogs {
  struct When {
    uint64_t from_us = 0;
    uint64_t to_us = 0;
    uint64_t connection = 0;  // 0: none
  };

  size_t append(When when, std::vector<AppendHistory::Append> appends,
                Outcome outcome = Outcome::ok) {
    AppendHistory::Entry entry = entry_at(when, outcome);
    entry.appends = std::move(appends);
    return history.add(std::move(entry));
  }

  void read(When when, std::initializer_list<std::vector<size_t>> logs) {
    AppendHistory::Entry entry = entry_at(when, Outcome::ok);
    for (const std::vector<size_t>& ids : logs) {
      entry.reads.push_back({.log = entry.reads.size(), .content = {}});
      for (const size_t id : ids) entry.reads.back().content += AppendHistory::token_of(id);
    }
    history.add(std::move(entry));
  }

  [[nodiscard]] AppendHistory::Entry entry_at(When when, Outcome outcome) const {
    return {.client = when.connection == 0 ? nullptr : this,
            .connection = when.connection,
            .outcome = outcome,
            .sent_us = when.from_us,
            .ended_us = when.to_us};
  }

  [[nodiscard]] std::string violation() const {
    const std::string text = history.check_at_most_once();
    return text.empty() ? history.check_order() : text;
  }

  AppendHistory history{2};
};

TEST_CASE_METHOD(TwoLogs, "append history: a read shows what was answered before it", "[sim]") {
  append({10, 20}, {{.log = 0}});
  read({15, 30}, {{}});
  CHECK(violation().empty());
  read({21, 30}, {{}});
  CHECK_THAT(violation(), Contains("cycle"));
}

TEST_CASE_METHOD(TwoLogs, "append history: an uncertain append may come late, but stays", "[sim]") {
  const size_t late = append({10, 20, 1}, {{.log = 0}}, Outcome::unknown);
  read({30, 40, 1}, {{}});
  read({50, 60, 1}, {{late}});
  CHECK(violation().empty());
  read({70, 80}, {{}});
  CHECK_THAT(violation(), Contains("cycle"));
}

TEST_CASE_METHOD(TwoLogs, "append history: -UNCERTAIN is final at its own process", "[sim]") {
  const size_t failed = append({10, 20}, {{.log = 0}}, Outcome::unknown);
  history.at(failed).is_final = true;
  read({15, 25}, {{}});
  SECTION("it never runs") {
    read({30, 40}, {{}});
    CHECK(violation().empty());
  }
  SECTION("it has run by the next read") {
    read({30, 40}, {{failed}});
    CHECK(violation().empty());
  }
  SECTION("it runs after the next read") {
    read({30, 40}, {{}});
    read({50, 60}, {{failed}});
    CHECK_THAT(violation(), Contains("cycle") && Contains("UNCERTAIN"));
    history.at(failed).node = 1;
    CHECK(violation().empty());
    history.at(failed).node = 0;
    history.at(failed).life = 1;
    CHECK(violation().empty());
  }
}

TEST_CASE_METHOD(TwoLogs, "append history: an append shows once, unless it is refused", "[sim]") {
  const size_t uncertain = append({10, 20}, {{.log = 0}}, Outcome::unknown);
  const size_t refused = append({10, 20}, {{.log = 0}}, Outcome::refused);
  const std::vector<size_t> content = GENERATE_COPY(std::vector{uncertain, uncertain},
                                                    std::vector{refused}, std::vector<size_t>{9});
  read({30, 40}, {content});
  CHECK(!history.check_at_most_once().empty());
}

TEST_CASE_METHOD(TwoLogs, "append history: a connection's order holds across logs", "[sim]") {
  const uint64_t connection = GENERATE(1U, 2U);
  append({10, 50, 1}, {{.log = 0}});
  const size_t second = append({10, 50, connection}, {{.log = 1}});
  read({20, 30}, {{}, {second}});
  CHECK(violation().empty() == (connection == 2));
}

TEST_CASE_METHOD(TwoLogs, "append history: a transaction is in all its logs or none", "[sim]") {
  const size_t both = append({10, 20}, {{.log = 0}, {.log = 1}}, Outcome::unknown);
  read({30, 40}, {{both}, {}});
  CHECK_THAT(violation(), Contains("cycle"));
}

TEST_CASE_METHOD(TwoLogs, "append history: reads and replies agree on positions", "[sim]") {
  const size_t first = append({10, 20}, {{.log = 0, .length = AppendHistory::kTokenBytes}});
  const size_t second = append({10, 20}, {{.log = 0}});
  SECTION("a reply") {
    read({30, 40}, {{second, first}});
    CHECK_THAT(violation(), Contains("position"));
  }
  SECTION("a read") {
    read({15, 40}, {{second}});
    read({30, 40}, {{first, second}});
    CHECK_THAT(violation(), Contains("lost or reordered"));
  }
}

}  // namespace

}  // namespace quoris::sim
