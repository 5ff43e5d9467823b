#include "cluster/control/health/peer_health.h"

#include <catch2/catch.hpp>

namespace quoris::control::peer_health_test {

constexpr NodeNumber kPeer{2};
constexpr NodeNumber kVia{3};

struct BypassedPeer {
  BypassedPeer() {
    health.set_link(kPeer, LinkState::stuck);
    health.set_relaying(kPeer, Relaying::all, {.via = kVia});
  }

  topology::ClusterMap map;
  PeerHealth health{map};
};

TEST_CASE_METHOD(BypassedPeer, "peer health: control and data leave a relay separately",
                 "[health]") {
  const bool is_data_first = GENERATE(false, true);
  const Relaying first = is_data_first ? Relaying::data : Relaying::control;
  const Relaying second = is_data_first ? Relaying::control : Relaying::data;
  health.set_link(kPeer, LinkState::responsive);
  for (int repeat = 0; repeat < 2; ++repeat) {
    health.stop_relaying(kPeer, first);
    CHECK(health.of(kPeer).relaying == second);
    CHECK(health.of(kPeer).relay.via == kVia);
    CHECK(health.bypassed().empty() == is_data_first);
  }
  health.stop_relaying(kPeer, second);
  CHECK(health.of(kPeer).relaying == Relaying::none);
  CHECK(health.bypassed().empty());
}

TEST_CASE_METHOD(BypassedPeer, "peer health: a removed member keeps only its activity",
                 "[health]") {
  health.set_activity(kPeer, member::Activity::blocked);
  health.keep_members(map);
  CHECK(health.bypassed().empty());
  CHECK(health.of(kPeer).link == LinkState::responsive);
  CHECK(health.of(kPeer).activity == member::Activity::blocked);
  CHECK_FALSE(health.is_well(kPeer));
}

}  // namespace quoris::control::peer_health_test
