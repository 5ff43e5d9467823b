// What a node logs when its peers have suspected it.
#include <catch2/catch.hpp>

#include "cluster/member/member.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::suspicions_test {

struct Stage final : Observer {
  Stage() { cluster.world().add_observer(*this); }

  ~Stage() override { cluster.world().remove_observers(); }

  void on_node_log(Machine& machine, LogLevel level, std::string_view line) override {
    if (&machine == &suspect && level >= LogLevel::notice &&
        line.find("has missed this node's answers") != std::string_view::npos) {
      is_logged = true;
    }
  }

  void cause_suspicion() {
    const auto refutations = [this] { return suspect.member()->gossip()->refutations; };
    const uint64_t before = refutations();
    cluster.with_network_partition({kPrimaryY}, [this] { cluster.run(2'000); });
    cluster.run_until("the refutation", [&] { return refutations() > before; });
    cluster.run(1'000);
  }

  ScriptedCluster cluster{{.is_unsplit = true}};
  Machine& suspect = cluster.world().machine(kPrimaryY);
  bool is_logged = false;
};

TEST_CASE("suspicions: only repeated ones are logged", "[sim][stories]") {
  Stage stage;
  stage.cluster.kill({kPrimaryY});
  stage.cluster.start(kPrimaryY);
  stage.cluster.run(2'000);
  stage.cause_suspicion();
  CHECK_FALSE(stage.is_logged);
  for (int i = 0; i < 3; ++i) stage.cause_suspicion();
  CHECK(stage.is_logged);
}

}  // namespace quoris::sim::stories::suspicions_test
