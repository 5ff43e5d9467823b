// quoris.cluster: a data directory's record of its cluster, so that a restart needs no flags.
//
// It is written on joining or creating a cluster, at each start, and when an address changes. It is
// created before Raft's files, which hold the map, and gets a node number only after them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/disk.h"
#include "base/env.h"
#include "base/host_port.h"
#include "base/ids.h"

namespace quoris::control {

inline constexpr const char* kNodeFileName = "quoris.cluster";

// The value of `cluster-secret` that admits nodes of all machines without a secret.
inline constexpr std::string_view kNoSecret = "none";

// Returns what the handshake proves for this value of `cluster-secret`. Empty: nothing.
[[nodiscard]] inline std::string link_secret(const std::string& secret) {
  return secret == kNoSecret ? std::string() : secret;
}

struct NodeFile {
  std::string cluster_name;
  std::string cluster_id;     // empty until the node has joined
  NodeNumber number{0};       // 0 until the node has joined
  BootNumber boot{0};         // of the process that wrote the file
  std::string name;           // --node-id
  std::string secret;         // as configured, so it may be kNoSecret
  std::string announce_host;  // empty: detected
  std::string rack;
  uint8_t weight = 1;
  uint16_t client_port = 0;
  uint16_t cluster_port = 0;
  uint16_t announce_port = 0;      // not stored; 0: client_port
  uint8_t replication_factor = 0;  // as configured; 0 if unset
  uint16_t partitions = 0;         // the same
  std::vector<HostPort> contacts;  // seeds, and members when it was written
  std::string promised_to{};       // see seed_bootstrap.h; stored only until the node is a member
  std::vector<uint64_t> tokens{};  // of the last starts; see topology/starts.h
  BootNumber doubtful_boot{0};     // the last doubtful start that the map doesn't have yet, or 0
  uint64_t rejoined_at_s = 0;      // wall time of the last rejoin
  bool has_old_files = false;      // a rejoin has yet to move them (identity/set_aside.h)
  bool is_lone_founder = false;    // it created the cluster without seeds or data; see forming.h

  [[nodiscard]] bool is_member() const { return number != NodeNumber{0}; }

  [[nodiscard]] uint16_t announced_port() const {
    return announce_port != 0 ? announce_port : client_port;
  }

  // Ignores a duplicate.
  void add_contact(const HostPort& contact);
};

// Returns nothing if the file is missing. That is the error corrupt if Raft's files exist.
[[nodiscard]] Result<std::optional<NodeFile>> read_node_file(Disk& disk,
                                                             const std::string& directory);
// Durable when it returns.
[[nodiscard]] Status write_node_file(Disk& disk, const std::string& directory,
                                     const NodeFile& file);

// 40 hexadecimal digits that no other cluster has.
[[nodiscard]] std::string draw_cluster_id(Rng& rng);

}  // namespace quoris::control
