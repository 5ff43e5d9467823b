// Context: what all parts of Control share, which is the environment and a read-only view of this
// node, its cluster map and its peers' health. Raft and gossip exist only on a member, so the parts
// that need them take them as arguments.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/conditions/raised.h"
#include "base/env.h"
#include "base/log.h"
#include "base/units.h"
#include "cluster/control/bootstrap/node_file.h"
#include "cluster/control/health/peer_health.h"
#include "cluster/control/options.h"
#include "cluster/topology/map_change.h"

namespace quoris::control {

// This node's identity and configuration.
struct Self {
  std::string directory;
  std::string identity;  // of the directory
  std::string program;   // version of this build
  NodeFile file{};
  // The secret that stays on disk until a member has accepted the new one in `file`.
  std::optional<std::string> old_secret{};
  std::optional<std::string> alternate_secret{};  // see bus::LocalNode; never stored
  NodeNumber number{0};  // 0 until the node runs as a member, even if `file` has a number
  std::string host{};    // where others reach this node; empty: not known yet
  // The directory has started so often without its cluster that its tokens can't expose a copy.
  bool has_outrun_tokens = false;
  bool is_unconfirmed = false;  // as StartConfig says

  // Without any secret or an opt-out, the node connects only over loopback.
  [[nodiscard]] bool lacks_secret() const { return file.secret.empty() && !alternate_secret; }

  [[nodiscard]] topology::Newcomer as_new_member() const;
  // Writes the node file durably.
  [[nodiscard]] Status save(Disk& disk) const;
};

enum class Phase : uint8_t {
  joining,  // has no node number yet
  member,
  stopping,  // hands over its roles
  over,      // after a fatal error
};

struct Statistics {
  uint64_t elections_won = 0;
  uint64_t leases_granted = 0;
  uint64_t leases_denied = 0;
  uint64_t proposals = 0;
  uint64_t proposals_refused = 0;
  uint64_t malformed = 0;  // messages that made no sense
  uint64_t late_us_max = 0;
};

struct Context {
  Env env;
  Log& log;
  const Options& options;
  const Self& self;
  const Phase& phase;
  const topology::ClusterMap& map;
  const PeerHealth& health;
  Statistics& statistics;
  RaisedConditions& conditions;

  [[nodiscard]] uint64_t now_us() const { return env.clock.monotonic_ns() / kNsPerUs; }

  // This node's entry in the map, or null.
  [[nodiscard]] const topology::Member* own_entry() const { return map.find(self.number); }

  [[nodiscard]] bool is_taking_part() const {
    return phase == Phase::member || phase == Phase::stopping;
  }
};

// The member is up or leaving, the two states in which it serves requests.
[[nodiscard]] inline bool is_serving(const topology::Member& member) {
  return member.state == topology::MemberState::up ||
         member.state == topology::MemberState::leaving;
}

}  // namespace quoris::control
