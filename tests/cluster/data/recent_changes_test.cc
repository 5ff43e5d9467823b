// RecentChanges never misses a change, and seldom invents one.
#include "cluster/data/replica/recent_changes.h"

#include <catch2/catch.hpp>
#include <string>
#include <string_view>

#include "store/mutation.h"

namespace quoris::data::recent_changes_test {
namespace {

struct Watched {
  Watched() {
    changes.watch();
    mark = changes.mark();
  }

  void change_keys(int count) {
    for (int i = 0; i < count; ++i) {
      const std::string key = std::to_string(i);
      const store::Mutation mutation{.key = key, .value = {}};
      changes.on_batch({&mutation, 1});
    }
  }

  [[nodiscard]] int count_changed(int from, int to) const {
    int count = 0;
    for (int i = from; i < to; ++i) {
      const std::string name = std::to_string(i);
      const std::string_view key = name;
      count += changes.has_changed({&key, 1}, mark) ? 1 : 0;
    }
    return count;
  }

  RecentChanges changes;
  uint64_t mark = 0;
};

TEST_CASE_METHOD(Watched, "recent changes: keys that share a bucket are all reported", "[data]") {
  change_keys(20'000);
  CHECK(count_changed(0, 20'000) == 20'000);
  mark = changes.mark();
  change_keys(200);
  CHECK(count_changed(0, 200) == 200);
  CHECK(count_changed(200, 20'000) < 60);
}

TEST_CASE_METHOD(Watched, "recent changes: a mark does not outlive the table", "[data]") {
  for (int second = 0; second < 60; ++second) changes.on_second();
  REQUIRE_FALSE(changes.is_watching());
  change_keys(1);
  CHECK(count_changed(0, 1) == 1);
  changes.watch();
  CHECK(count_changed(0, 1) == 1);
}

}  // namespace
}  // namespace quoris::data::recent_changes_test
