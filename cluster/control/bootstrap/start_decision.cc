#include "cluster/control/bootstrap/start_decision.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/planted.h"
#include "cluster/control/peer_directory.h"
#include "cluster/topology/node_name.h"
#include "cluster/topology/split.h"
#include "persistence/identity.h"

namespace quoris::control {

namespace {

constexpr const char* kDefaultClusterName = "quoris";

Error contradiction(std::string_view what, std::string_view stored, std::string_view given) {
  return {Errc::invalid_argument,
          fmt::format("the data directory has {} {}, but the node was started with {}", what,
                      stored, given)};
}

// A node number belongs to one data directory.
Status check_identity(const Self& self, const topology::ClusterMap& map) {
  const topology::Member* member = map.find(self.number);
  if (member == nullptr || member->identity == self.identity) return ok();
  return Error{
      Errc::corrupt,
      fmt::format("{} is the directory of node {} ({}), but its file {} belongs to another node, "
                  "or was lost and recreated: restore the original ({}), or start with --seed and "
                  "an empty data directory; the node replaces the old one once that is marked DOWN",
                  self.directory, raw(self.number), self.file.name, persistence::kIdentityName,
                  member->identity)};
}

// A member's names are fixed. Its addresses may change, and so may its secret if the others accept
// it. Its rack, weight and replication factor come from the map, which adopts changed flags.
Status check_names(const NodeFile& file, const StartConfig& config) {
  const auto differs = [](const std::string& was, const std::string& is) {
    return !is.empty() && !was.empty() && was != is;
  };
  if (!file.is_member()) {
    const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
    if (config.name.empty() || !std::ranges::all_of(config.name, is_digit)) return ok();
    return Error{Errc::invalid_argument,
                 fmt::format("node-id {} has only digits, so commands would mistake it for a node "
                             "number: add a letter",
                             config.name)};
  }
  if (differs(file.name, config.name)) return contradiction("node-id", file.name, config.name);
  if (differs(file.cluster_name, config.cluster_name)) {
    return contradiction("cluster-name", file.cluster_name, config.cluster_name);
  }
  return ok();
}

// Without a secret the node would refuse that member, and never serve.
Status check_remote_members(const Self& self, const topology::ClusterMap& map) {
  if (!self.lacks_secret()) return ok();
  for (const topology::Member& member : map.members) {
    if (member.number == self.number || is_loopback(member.addresses.host)) continue;
    return Error{
        Errc::invalid_argument,
        fmt::format("the member {} is at {}, but without a cluster-secret nodes connect only over "
                    "loopback. Give all nodes a secret (see \"Change the cluster secret\" in "
                    "docs/security.md), or set `cluster-secret none` to admit any machine",
                    member.name, member.addresses.host)};
  }
  return ok();
}

// Whether any flag is given other than the addresses, which may change at any time.
bool has_identity_flags(const StartConfig& config) {
  return !config.cluster_name.empty() || config.secret || !config.name.empty() ||
         !config.rack.empty() || config.weight != 0 || config.replication_factor != 0 ||
         config.partitions != 0 || !config.seeds.empty();
}

NodeFile apply_flags(NodeFile file, const StartConfig& config, const std::string& identity) {
  // A node that was never admitted is not bound by the flags of its last start.
  if (!file.is_member() && file.rejoined_at_s == 0 && has_identity_flags(config)) {
    NodeFile fresh;
    fresh.boot = file.boot;
    fresh.promised_to = std::move(file.promised_to);
    if (config.seeds.empty()) fresh.contacts = std::move(file.contacts);
    file = std::move(fresh);
  }
  const auto set_if_given = [](std::string& field, const std::string& flag) {
    if (!flag.empty()) field = flag;
  };
  set_if_given(file.cluster_name, config.cluster_name);
  if (file.cluster_name.empty()) file.cluster_name = kDefaultClusterName;
  if (config.secret) file.secret = *config.secret;
  set_if_given(file.name, config.name);
  // The default name has the maximum length, and is unique.
  if (file.name.empty()) file.name = topology::default_node_name(identity);
  set_if_given(file.announce_host, config.announce_host);
  if (!file.is_member()) {
    set_if_given(file.rack, config.rack);
    if (config.weight != 0) file.weight = config.weight;
    if (config.replication_factor != 0) file.replication_factor = config.replication_factor;
  }
  file.client_port = config.client_port;
  file.cluster_port = config.cluster_port;
  file.announce_port = config.announce_port;
  if (config.partitions != 0) file.partitions = config.partitions;
  for (const HostPort& seed : config.seeds) file.add_contact(seed);
  return file;
}

// A restart hides the signs of a restore, so the doubt is stored until a leader has seen the node.
BootNumber last_doubtful_boot(const NodeFile& file, const topology::Member* own,
                              const StartConfig& config) {
  if (own == nullptr) return BootNumber{0};
  if (config.is_doubtful) return file.boot;
  const bool is_over =
      own->boot >= file.doubtful_boot || QUORIS_PLANTED("restore: a restart ends the doubt");
  return is_over ? BootNumber{0} : file.doubtful_boot;
}

}  // namespace

Result<StartDecision> decide_start(Self self, const StoredNode& stored,
                                   const topology::ClusterMap& known_map,
                                   const StartConfig& config) {
  self.file = stored.file;
  if (stored.is_member()) {
    self.number = stored.file.number;
    if (Status status = check_identity(self, known_map); !status) return status.error();
  }
  if (Status status = check_names(stored.file, config); !status) return status.error();
  // The capacity is fixed at bootstrap.
  const size_t partitions = topology::partition_capacity(known_map);
  if (stored.is_member() && config.partitions != 0 && config.partitions != partitions) {
    return contradiction("partitions", topology::describe_partition_count(known_map),
                         std::to_string(config.partitions));
  }
  self.file = apply_flags(stored.file, config, self.identity);
  self.alternate_secret = config.alternate_secret;
  if (Status status = check_remote_members(self, known_map); !status) return status.error();
  self.file.boot = BootNumber{raw(self.file.boot) + 1};
  std::vector<uint64_t>& tokens = self.file.tokens;
  tokens.push_back(config.token);
  if (tokens.size() > bus::kStartTokensMax) tokens.erase(tokens.begin());
  const topology::Member* const own = known_map.find(self.number);
  self.has_outrun_tokens = own != nullptr && known_map.members.size() > 1 &&
                           raw(self.file.boot) >= raw(own->boot) + bus::kStartTokensMax &&
                           !QUORIS_PLANTED("restore: many starts hide a copy");
  self.file.doubtful_boot = last_doubtful_boot(self.file, own, config);
  self.is_unconfirmed = config.is_unconfirmed;
  self.host = !self.file.announce_host.empty() ? self.file.announce_host : config.bind_host;
  // The other members may not know a new secret.
  const bool is_alone = stored.map.is_founded() && known_map.members.size() <= 1;
  if (self.file.is_member() && !is_alone && self.file.secret != stored.file.secret) {
    self.old_secret = stored.file.secret;
  }
  auto kind = stored.is_member() ? StartDecision::Kind::resume : StartDecision::Kind::join;
  if (!stored.has_raft_state() && !self.file.is_member() && self.file.contacts.empty()) {
    kind = StartDecision::Kind::bootstrap;
    self.file.is_lone_founder = !config.has_own_data;
    if (self.host.empty()) self.host = config.local_host;
  }
  return StartDecision{.kind = kind, .self = std::move(self)};
}

}  // namespace quoris::control
