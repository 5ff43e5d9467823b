// The scenarios of src/sim/scenarios/availability pass on the code as it is, and report their
// planted bugs.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/sim/runs.h"

namespace quoris::sim {

TEST_CASE("availability: each scenario fails only with a planted bug", "[sim]") {
  const auto check = [](const std::string& scenario, const std::vector<PlantedBug>& bugs) {
    check_fails_only_with(bugs, options_of({"--search", "--scenario", scenario}),
                          {.checker = scenario});
  };
  check("degraded-nodes", {{"server: a degraded master keeps its clients", {.likely = 2}}});
  check("worker-hang-ups", {{"server: a hang-up drops the rest of a pipeline"}});
  check("pin-expiry", {{"pins: an expiry ignores maxmemory", {.likely = 4}},
                       {"pins: a pin never expires", {.likely = 4}}});
  check("sequencer-minority", {{"transactions: a sequencer without a majority locks keys"}});
  check("rolling-restart", {{"server: a draining node is ready", {.likely = 2}},
                            {"messages: a planned stop counts as a loss", {.likely = 2}}});
}

TEST_CASE("availability: resending clients fail only with a planted bug", "[sim]") {
  check_fails_only_with(
      {{"dismissal: a pipeline is cut"},
       {"dismissal: a reset overtakes the replies"},
       {"dismissal: a running pop is withdrawn", {.count = 100, .likely = 26}},
       {"dismissal: the switch is announced at once"},
       {"dismissal: a slow handover is announced after 500 ms", {.count = 60, .likely = 10}}},
      options_of({"--search", "--scenario", "resending-clients", "--time", "12"}),
      {.checker = "resending-clients"});
}

TEST_CASE("availability: large transfers fail only with a planted bug", "[sim]") {
  check_fails_only_with({{"large: a change above the limit is dropped", {.likely = 7}},
                         {"large: a stalled replica is waited for", {.likely = 12}},
                         {"large: a transfer counts as a slow link", {.likely = 3}},
                         {"large: moving bytes is no progress", {.likely = 7}},
                         {"large: other nodes are not told of a transfer", {.likely = 7}},
                         {"large: writes do not wait for a lagging replica", {.likely = 4}}},
                        options_of({"--search", "--scenario", "large-transfers"}),
                        {.checker = "large-transfers"});
}

}  // namespace quoris::sim
