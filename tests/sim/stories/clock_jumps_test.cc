// Wall clocks jump ahead and return between a producer's XADD IDMP and its retry.
#include <catch2/catch.hpp>
#include <string>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::clock_jumps_test {

constexpr const char* kAdd = "XADD x IDMP producer first * field value";

// Sets the clocks of these nodes an hour ahead, for long enough that the cluster time could follow.
void jump_and_return(ScriptedCluster& cluster, const Roles& nodes) {
  constexpr int64_t kHourUs = 3'600'000'000;
  for (const int64_t by_us : {kHourUs, -kHourUs}) {
    for (const Role node : nodes) cluster.world().machine(node).clock().jump_wall_us(by_us);
    cluster.run(3'000);
  }
}

TEST_CASE("clock jumps: a primary's wrong clock expires no idempotent ID", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& producer = cluster.connect();
  const std::string id = producer.ask(kAdd);
  jump_and_return(cluster, {kPrimaryX, kReplica1});
  CHECK(producer.ask(kAdd) == id);
  CHECK(producer.ask("XLEN x") == "1");
}

TEST_CASE("clock jumps: a majority of wrong clocks expires idempotent IDs as it does keys",
          "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& producer = cluster.connect();
  const std::string first = producer.ask(kAdd);
  producer.expect("SET a value EX 100", "OK");
  jump_and_return(cluster, {kCoordinator, kReplica1, kReplica2, kSequencer, kPrimaryX, kPrimaryY});
  CHECK(producer.ask("GET a") == "nil");
  const std::string second = producer.ask(kAdd);
  CHECK(producer.ask("XLEN x") == "2");
  // The entries' IDs show no trace of the jump.
  CHECK(std::stoll(second) - std::stoll(first) < 10'000);
}

}  // namespace quoris::sim::stories::clock_jumps_test
