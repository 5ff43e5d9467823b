#include "server/storage/defragmentation.h"

#include <catch2/catch.hpp>
#include <functional>

#include "base/units.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::defragmentation_test {
namespace {

// All allocations stand well, or all of them badly: then moving them frees what is wasted.
class Places final : public Relocator {
 public:
  explicit Places(AllocatorStats& stats) : stats_(stats) {}

  void* new_place(void* /*at*/, size_t size) override {
    on_look();
    return are_bad ? ::operator new(size) : nullptr;
  }

  void release(void* at, size_t /*size*/) override {
    ::operator delete(at);
    stats_.active = stats_.allocated;
  }

  bool are_bad = false;
  std::function<void()> on_look = [] {};

 private:
  AllocatorStats& stats_;
};

class Fixture {
 public:
  Fixture() {
    node.host().mover = &places;
    for (size_t i = 0; i < 1000; ++i) client_.ask({"SET", "key" + std::to_string(i), "value"});
  }

  void waste(uint64_t mib) {
    node.host().allocator = {.allocated = 100 * kMiB, .active = (100 + mib) * kMiB};
  }

  // Whether values were looked at within so many seconds.
  bool works_within_s(uint64_t seconds) {
    const uint64_t before = seen();
    for (uint64_t i = 0; i < seconds; ++i) node.advance_ms(1000);
    return seen() > before;
  }

  TestNode node;
  Places places{node.host().allocator};

 private:
  uint64_t seen() {
    const Defragmentation& defragmentation = node.node().storage().defragmentation();
    return defragmentation.moved() + defragmentation.left();
  }

  TestClient client_ = node.connect();
};

TEST_CASE("defragmentation: a pass that was in vain is followed by a rest", "[server]") {
  Fixture f;
  f.waste(90);
  CHECK_FALSE(f.works_within_s(100));
  f.waste(200);
  CHECK(f.works_within_s(2));
  CHECK_FALSE(f.works_within_s(50));
  CHECK(f.works_within_s(12));
}

TEST_CASE("defragmentation: many deletions end the rest", "[server]") {
  Fixture f;
  f.waste(200);
  REQUIRE(f.works_within_s(2));
  f.waste(240);
  CHECK_FALSE(f.works_within_s(10));
  f.waste(260);
  CHECK(f.works_within_s(2));
  CHECK_FALSE(f.works_within_s(10));
}

TEST_CASE("defragmentation: after a pass that helped the next one waits for waste only",
          "[server]") {
  Fixture f;
  f.places.are_bad = true;
  for (int i = 0; i < 3; ++i) {
    f.waste(200);
    CHECK(f.works_within_s(2));
    CHECK_FALSE(f.works_within_s(5));
  }
}

TEST_CASE("defragmentation: it doesn't pause while waste grows towards the limit", "[server]") {
  const bool is_near_limit = GENERATE(true, false);
  const bool grows = GENERATE(true, false);
  Fixture f;
  f.node.give_flag("memory-limit", is_near_limit ? "256mb" : "40gb");
  f.node.node().storage().budget().update();
  sim::SimClock& clock = f.node.clock();
  std::vector<uint64_t> looks_us;
  f.places.on_look = [&] {
    looks_us.push_back(clock.now_us());
    clock.advance_to(clock.now_us() + 10);
  };
  f.waste(200);
  f.node.node().storage().defragmentation().begin_if_due(f.node.host().allocator);
  if (grows) f.waste(201);
  REQUIRE(f.works_within_s(1));
  REQUIRE(looks_us.size() >= 1000);
  const bool has_paused = looks_us.back() - looks_us.front() > 20 * looks_us.size();
  CHECK(has_paused == (!is_near_limit || !grows));
}

}  // namespace
}  // namespace quoris::server::defragmentation_test
