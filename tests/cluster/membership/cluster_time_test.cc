#include "cluster/membership/cluster_time.h"

#include <catch2/catch.hpp>
#include <vector>

namespace quoris::membership {
namespace {

constexpr int64_t kHourUs = 3'600'000'000;

// One member, and what it has sampled of the others. Errors are relative to the true time.
class Timekeeper {
 public:
  explicit Timekeeper(size_t members) : peers_(members - 1) {}

  int64_t wall_error_us = 0;
  ClusterTime time{500'000};

  // `time_us`: the error of the peer's cluster time, if it has one.
  void hear(size_t index, int64_t wall_us, std::optional<int64_t> time_us, uint64_t rtt_us = 0) {
    Peer& peer = peers_.at(index);
    const uint64_t sent_us = monotonic_us_;
    pass(rtt_us);
    peer.wall.add(sent_us, true_us_ + wall_us, now(), {});
    if (time_us) peer.time.add(sent_us, true_us_ + *time_us, now(), {});
    update();
  }

  void update() {
    std::vector<PeerClocks> clocks;
    for (const Peer& peer : peers_) {
      clocks.push_back({peer.wall.read(now(), {}), peer.time.read(now(), {})});
    }
    time.update(clocks, peers_.size() + 1, now());
    pass(1'000);
  }

  void pass(uint64_t us) {
    monotonic_us_ += us;
    true_us_ += static_cast<int64_t>(us);
  }

  // Both clocks of the machine stand still.
  void pause(int64_t us) {
    true_us_ += us;
    wall_error_us -= us;
  }

  [[nodiscard]] int64_t error_us() const { return time.read(now()).value() - true_us_; }

  [[nodiscard]] bool wants_samples() const {
    return time.wants_samples_since_us(monotonic_us_).has_value();
  }

 private:
  struct Peer {
    ClockEstimate wall;
    ClockEstimate time;
  };

  [[nodiscard]] Moment now() const {
    return {.monotonic_us = monotonic_us_, .wall_us = true_us_ + wall_error_us};
  }

  std::vector<Peer> peers_;
  uint64_t monotonic_us_ = 1'000'000;
  int64_t true_us_ = 1'767'225'600'000'000;
};

Timekeeper with_right_clocks(size_t members) {
  Timekeeper keeper(members);
  for (size_t i = 0; i + 1 < members; ++i) keeper.hear(i, 0, 0);
  keeper.pass(5'000'000);
  return keeper;
}

TEST_CASE("cluster time: a start does not rely on a delayed sample", "[membership]") {
  Timekeeper keeper(3);
  keeper.wall_error_us = kHourUs;
  keeper.hear(0, 0, 0, 600'000);
  CHECK_FALSE(keeper.time.is_known());
  CHECK(keeper.wants_samples());
  keeper.hear(0, 0, 0, 2'000);
  CHECK(std::abs(keeper.error_us()) <= 1'000);
}

TEST_CASE("cluster time: a lone member follows its wall clock") {
  Timekeeper keeper(1);
  keeper.update();
  keeper.wall_error_us = kHourUs;
  CHECK(keeper.error_us() == kHourUs);
}

TEST_CASE("cluster time: it is unknown until a majority of the wall clocks agrees") {
  Timekeeper keeper(3);
  keeper.wall_error_us = GENERATE(as<int64_t>{}, kHourUs, -kHourUs);
  keeper.update();
  keeper.hear(0, 0, std::nullopt);
  CHECK_FALSE(keeper.time.is_known());
  CHECK(keeper.wants_samples());
  keeper.hear(1, 0, std::nullopt);
  CHECK(keeper.error_us() == 0);
  CHECK_FALSE(keeper.wants_samples());
}

TEST_CASE("cluster time: clocks that are seconds apart start it at their median") {
  Timekeeper keeper(3);
  keeper.hear(0, 3'000'000, std::nullopt);
  CHECK_FALSE(keeper.time.is_known());
  keeper.hear(1, 1'000'000, std::nullopt);
  CHECK_FALSE(keeper.time.is_known());  // it samples once more
  keeper.hear(0, 3'000'000, std::nullopt);
  keeper.hear(1, 1'000'000, std::nullopt);
  CHECK(keeper.error_us() == 1'000'000);
}

TEST_CASE("cluster time: a compromise waits for a missing clock, but not for ever") {
  Timekeeper keeper(3);
  const int64_t apart_us = GENERATE(int64_t{1'000'000}, ClusterTime::kCompromiseLimitUs + 1);
  keeper.hear(0, apart_us, std::nullopt);
  keeper.pass(ClusterTime::kCompromiseWaitUs / 2);
  keeper.hear(0, apart_us, std::nullopt);
  CHECK_FALSE(keeper.time.is_known());
  keeper.pass(ClusterTime::kCompromiseWaitUs / 2);
  for (int round = 0; round < 2; ++round) keeper.hear(0, apart_us, std::nullopt);
  CHECK(keeper.time.is_known() == (apart_us <= ClusterTime::kCompromiseLimitUs));
}

TEST_CASE("cluster time: a compromise uses no clock that was corrected during its wait") {
  Timekeeper keeper(3);
  keeper.hear(0, 6'000'000, std::nullopt);
  keeper.pass(ClusterTime::kCompromiseWaitUs);
  keeper.update();
  keeper.update();
  CHECK_FALSE(keeper.time.is_known());
  for (int round = 0; round < 2; ++round) keeper.hear(0, 0, std::nullopt);
  CHECK(keeper.error_us() == 0);
}

TEST_CASE("cluster time: members that began at different medians step to one") {
  Timekeeper keeper(3);
  keeper.hear(0, 1'000'000, 0);
  REQUIRE(keeper.error_us() == 0);
  keeper.pass(60'000'000);
  for (int round = 0; round < 2; ++round) {
    keeper.hear(0, 1'000'000, 1'000'000);
    keeper.hear(1, 2'000'000, 2'000'000);
  }
  CHECK(keeper.error_us() == 1'000'000);
}

TEST_CASE("cluster time: a starting node takes the time of a member that knows it") {
  Timekeeper keeper(2);
  keeper.wall_error_us = GENERATE(as<int64_t>{}, kHourUs, -kHourUs, int64_t{400'000});
  keeper.hear(0, 0, 0);
  CHECK(keeper.error_us() == 0);
}

TEST_CASE("cluster time: clocks that are no majority do not move it") {
  const size_t members = GENERATE(2, 3, 4, 5);
  const int64_t by_us = GENERATE(as<int64_t>{}, kHourUs, -kHourUs);
  Timekeeper keeper = with_right_clocks(members);
  keeper.wall_error_us = by_us;
  for (int round = 0; round < 20; ++round) {
    for (size_t i = 0; i + 1 < members; ++i) keeper.hear(i, i + 1 < members / 2 ? by_us : 0, 0);
    keeper.pass(200'000);
  }
  CHECK(keeper.error_us() == 0);
  CHECK(keeper.time.error_us() == 0);
}

TEST_CASE("cluster time: clocks that are wrong in different ways are no majority") {
  Timekeeper keeper = with_right_clocks(3);
  for (int round = 0; round < 3; ++round) {
    keeper.hear(0, kHourUs, 0);
    keeper.hear(1, 2 * kHourUs, 0);
  }
  CHECK(keeper.error_us() == 0);
}

TEST_CASE("cluster time: clocks that were wrong one after the other are no majority") {
  Timekeeper keeper = with_right_clocks(3);
  keeper.hear(0, kHourUs, 0);
  keeper.pass(2'000'000);
  keeper.wall_error_us = kHourUs;
  keeper.update();
  CHECK(keeper.error_us() == 0);
  CHECK(keeper.wants_samples());
  keeper.hear(0, 0, 0);
  keeper.hear(1, 0, 0);
  CHECK(keeper.error_us() == 0);
}

TEST_CASE("cluster time: it steps when a majority agrees") {
  const int64_t by_us = GENERATE(as<int64_t>{}, kHourUs, -kHourUs);
  Timekeeper keeper = with_right_clocks(3);
  keeper.hear(0, by_us, 0);
  keeper.hear(1, by_us, 0);
  keeper.hear(0, by_us, 0);
  CHECK(keeper.error_us() == by_us);
}

TEST_CASE("cluster time: it slews toward a near median, and stops there") {
  const int64_t by_us = GENERATE(300'000, -300'000);
  Timekeeper keeper = with_right_clocks(3);
  keeper.wall_error_us = by_us;
  keeper.hear(0, by_us, 0);
  keeper.pass(9'999'000);
  CHECK(keeper.error_us() == by_us / 3);
  keeper.pass(60'000'000);
  CHECK(keeper.error_us() == by_us);
}

TEST_CASE("cluster time: slow answers do not move it") {
  Timekeeper keeper(3);
  keeper.hear(0, 0, 0, 400'000);
  keeper.hear(1, 0, 0, 400'000);
  keeper.pass(60'000'000);
  CHECK(keeper.error_us() == 0);
}

TEST_CASE("cluster time: an answer that took a minute confirms no clock") {
  Timekeeper keeper(3);
  keeper.wall_error_us = -20'000'000;
  keeper.hear(0, 0, 0, 60'000'000);
  CHECK_FALSE(keeper.time.is_known());
}

TEST_CASE("cluster time: a paused machine knows at the first answer that it is behind") {
  Timekeeper keeper = with_right_clocks(5);
  keeper.pause(kHourUs);
  keeper.hear(0, 0, 0);
  CHECK(keeper.time.error_us() == kHourUs);
  for (int round = 0; round < 2; ++round) {
    CHECK(keeper.wants_samples());
    for (size_t i = 0; i < 4; ++i) keeper.hear(i, 0, 0);
  }
  CHECK(keeper.error_us() == 0);
  CHECK(keeper.time.error_us() == 0);
}

TEST_CASE("cluster time: of two members, the one that was not paused keeps its time") {
  Timekeeper keeper = with_right_clocks(2);
  keeper.hear(0, -kHourUs, -kHourUs);
  CHECK(keeper.error_us() == 0);
  CHECK(keeper.time.error_us() == 0);
}

}  // namespace
}  // namespace quoris::membership
