// A TestCluster whose nodes have racks and may share hosts. It is rebalanced after each join.
#pragma once

#include <algorithm>
#include <random>
#include <string>

#include "cluster/topology/failure_domains.h"
#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology::testing {

class LocatedCluster : public TestCluster {
 public:
  struct Layout {
    std::string racks{};  // one character per node; empty: no racks
    std::string hosts{};  // one character per node; empty: every node has its own host
    uint16_t partitions = 32;
    uint8_t factor = 3;
    bool spreads = true;
  };

  explicit LocatedCluster(const Layout& layout)
      : TestCluster(layout.partitions, layout.factor, located(layout, 0)) {
    if (layout.spreads) spread_replicas();
    for (size_t i = 1; i < std::max(layout.racks.size(), layout.hosts.size()); ++i) {
      set_state(must(AddMember{.newcomer = located(layout, i)}).number, MemberState::up);
      settle();
    }
  }

  void spread_replicas() {
    must(SetSetting{.name = std::string(kSpreadReplicasSetting), .value = "yes"});
  }

 private:
  static Newcomer located(const Layout& layout, size_t index) {
    Newcomer who = newcomer(index + 1, layout.racks.empty() ? "" : layout.racks.substr(index, 1));
    if (!layout.hosts.empty()) who.addresses.host = std::string("host-") + layout.hosts[index];
    who.addresses.cluster_port = static_cast<uint16_t>(8001 + index);
    return who;
  }
};

// Three to twelve nodes in up to four racks, each with up to three hosts.
inline LocatedCluster::Layout random_layout(std::mt19937& random) {
  LocatedCluster::Layout layout{.partitions = 1, .factor = static_cast<uint8_t>(1 + random() % 7)};
  const size_t racks = 1 + random() % 4;
  for (size_t left = 3 + random() % 10; left > 0; --left) {
    const size_t rack = random() % racks;
    layout.racks += static_cast<char>('a' + rack);
    layout.hosts += static_cast<char>('a' + 3 * rack + random() % 3);
  }
  return layout;
}

}  // namespace quoris::topology::testing
