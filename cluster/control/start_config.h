// StartConfig: what the start of a node was told of its cluster, by flags and settings.
//
// What is empty or 0 was not said: the data directory knows it, or there is a default.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/host_port.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/host_identity.h"

namespace quoris::control {

struct StartConfig {
  std::string cluster_name;
  std::optional<std::string> secret;  // empty: none
  std::string name;                   // --node-id; drawn if the directory has none
  std::string announce_host;          // where others reach this node; else it is found out
  std::string bind_host;              // the one address that it listens on, if it is only one
  // By which a founder is reached on its own machine. It goes by this until others know better.
  std::string local_host = "127.0.0.1";
  uint16_t client_port = 0;    // never 0
  uint16_t cluster_port = 0;   // never 0
  uint16_t announce_port = 0;  // announced instead of client_port
  std::string rack;
  uint8_t weight = 0;
  uint8_t replication_factor = 0;
  uint16_t partitions = 0;
  // Of a cluster that this node founds: settings that are the same on all nodes.
  std::vector<topology::Setting> settings{};
  // The cluster is to keep its data together: one that this node founds, and one whose members keep
  // keys of their own (topology/merge.h).
  bool shares_data = false;
  bool has_own_data = false;  // the directory's, of a node that ran alone. Only of a founder
  std::vector<HostPort> seeds;
  // The seeds may create the cluster if none of them has one (seed_bootstrap.h).
  bool bootstraps_with_seeds = false;
  std::optional<std::string> alternate_secret{};  // see bus::LocalNode
  std::optional<topology::HostIdentity> host{};
  // Without `partitions`, a cluster that this node founds is growable to this many. 0: it is not.
  uint16_t capacity = 0;
  bool serves_slots = false;  // this node has a slots port or `cluster-client-mode slots`
};

}  // namespace quoris::control
