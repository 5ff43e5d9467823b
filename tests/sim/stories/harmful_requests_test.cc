// Requests that stall or crash their primary: docs/internals/requests.md, "Harmful requests".
#include <catch2/catch.hpp>

#include "base/units.h"
#include "cluster/member/busy_nodes.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::harmful_requests_test {
namespace {

constexpr const char* kRunsAgain = "busy: an accused request runs again";
constexpr const char* kScript = R"(EVAL "os.clock() return 7" 1 x)";
// Without a write, it would be answered in the turn in which the simulated stall begins.
constexpr const char* kTransaction =
    R"(EVAL "os.clock() redis.call('MSET', 'x', 1, 'y', 1) return 7" 2 x y)";
constexpr uint64_t kBeyondTimeoutMs = 3'000;
constexpr uint64_t kForeverMs = 60'000;

using Damage = std::function<void(World&, Machine&)>;

// A cluster in which the first request that calls os.clock() does the damage.
class Stage final : private Observer {
 public:
  explicit Stage(Damage damage) : damage_(std::move(damage)) {
    cluster.world().add_observer(*this);
  }

  ~Stage() override { cluster.world().remove_observers(); }

  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  int runs = 0;

 private:
  void on_cpu_clock(Machine& machine) override {
    if (machine.member()->busy().running().id == 0) return;
    ++runs;
    if (damage_) std::exchange(damage_, nullptr)(cluster.world(), machine);
  }

  Damage damage_;
};

void crash(World& /*world*/, Machine& machine) { machine.crash(); }

Damage stall(uint64_t ms) {
  return [=](World& world, Machine& machine) {
    const uint64_t failover_us = world.now_us() + kForeverMs * kUsPerMs;
    machine.run_long_script({.ends_us = world.now_us() + ms * kUsPerMs,
                             .threshold_us = failover_us,
                             .failover_us = failover_us,
                             .request = machine.member()->busy().running()});
  };
}

TEST_CASE("harmful requests: a crash fails only the request that caused it", "[sim][stories]") {
  tell(kRunsAgain, [] {
    Stage stage(crash);
    stage.client.send_pipeline({"INCR x", kScript, "INCR x"});
    return stage.client.replies() == "1, -UNCERTAIN, 2";
  });
}

TEST_CASE("harmful requests: a read that outlasts the timeout fails alone", "[sim][stories]") {
  tell(kRunsAgain, [] {
    Stage stage(stall(kForeverMs));
    Connection& bystander = stage.cluster.connect();
    stage.client.send(R"(EVAL_RO "os.clock() return 7" 1 x)");
    bystander.send(kScript);
    stage.cluster.run(kBeyondTimeoutMs);
    stage.cluster.kill({kPrimaryX});
    return stage.client.replies() == "-ERR" && bystander.replies() == "7";
  });
}

TEST_CASE("harmful requests: passing the memory ceiling is evidence", "[sim][stories]") {
  tell(kRunsAgain, [] {
    Stage stage(stall(kForeverMs));
    stage.cluster.world().machine(kPrimaryX).member()->busy().set_memory_gauge(
        [excess = uint64_t{0}]() mutable { return excess += uint64_t{1} << 20; });
    stage.client.send(kScript);
    stage.cluster.run(500);
    stage.cluster.kill({kPrimaryX});
    return stage.client.replies() == "-UNCERTAIN";
  });
}

TEST_CASE("harmful requests: a transaction costs one sequencer", "[sim][stories]") {
  const bool crashes = GENERATE(true, false);
  CAPTURE(crashes);
  tell(kRunsAgain, [crashes] {
    Stage stage(crashes ? Damage(crash) : stall(kForeverMs));
    stage.client.send(kTransaction);
    if (!crashes) {
      stage.cluster.run(kBeyondTimeoutMs);
      stage.cluster.kill({kSequencer});
    }
    return stage.client.replies() == "-UNCERTAIN" && stage.runs == 1;
  });
}

TEST_CASE("harmful requests: a kill within a script is no evidence", "[sim][stories]") {
  tell("busy: every long request is accused", [] {
    Stage stage(stall(kForeverMs));
    stage.client.send(kScript);
    stage.cluster.run(500);
    stage.cluster.kill({kPrimaryX});
    return stage.client.replies() == "7";
  });
}

TEST_CASE("harmful requests: finishing withdraws the accusation", "[sim][stories]") {
  tell("busy: an accusation is never withdrawn", [] {
    Stage stage(stall(kBeyondTimeoutMs));
    const Hold& answer = stage.cluster.hold<data::Answer>(kPrimaryX, {kCoordinator});
    stage.client.send(kScript);
    stage.cluster.run(kBeyondTimeoutMs + kSettleMs);
    stage.cluster.await(answer);
    stage.cluster.kill({kPrimaryX});
    return stage.client.replies() == "7";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::harmful_requests_test
