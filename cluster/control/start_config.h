// StartConfig: the cluster flags and settings that a node was started with.
//
// A field that is empty or 0 is unset, and comes from the data directory or a default.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/host_port.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/host_identity.h"

namespace quoris::control {

// How a node starts. It restarts within its process to enter and leave quarantine.
struct StartMode {
  enum class Kind : uint8_t { normal, damaged, outdated, forgotten, diverged, claimed };

  Kind kind = Kind::normal;
  std::string cause{};  // for the log

  [[nodiscard]] bool is_quarantine() const { return kind != Kind::normal; }
};

struct StartConfig {
  std::string cluster_name;
  std::optional<std::string> secret;  // see NodeFile::secret
  std::string name;                   // --node-id; drawn if the directory has none
  std::string announce_host;          // where others reach this node; else it is found out
  std::string bind_host;              // the one address that it listens on, if it is only one
  // The first member's local address, which it announces until a peer reports a better one.
  std::string local_host = "127.0.0.1";
  uint16_t client_port = 0;    // never 0
  uint16_t cluster_port = 0;   // never 0
  uint16_t announce_port = 0;  // announced instead of client_port
  std::string rack;
  uint8_t weight = 0;
  uint8_t replication_factor = 0;
  uint16_t partitions = 0;
  // The cluster-wide settings, if this node creates the cluster.
  std::vector<topology::Setting> settings{};
  // A new cluster shares its data, and members with separate keys merge them (topology/merge.h).
  bool shares_data = false;
  bool has_own_data = false;  // the first member brings keys from a standalone node
  std::vector<HostPort> seeds;
  // The seeds may create the cluster if none of them has one (seed_bootstrap.h).
  bool bootstraps_with_seeds = false;
  std::optional<std::string> alternate_secret{};  // see bus::LocalNode
  std::optional<topology::HostIdentity> host{};
  // What this node announces as its configuration (topology/declarations.h).
  std::optional<std::vector<topology::Setting>> declaration{};
  // Without `partitions`, a new cluster can split into this many. With 0 it is not growable.
  uint16_t capacity = 0;
  bool serves_slots = false;  // this node has a slots port or `cluster-client-mode slots`
  uint64_t token = 0;         // unique to this start (topology/starts.h)
  StartMode mode{};
  bool is_doubtful = false;     // see is_doubtful_directory()
  bool is_unconfirmed = false;  // see DataDirectory::is_unconfirmed()
};

}  // namespace quoris::control
