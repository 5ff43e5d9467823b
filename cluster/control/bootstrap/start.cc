#include "cluster/control/bootstrap/start.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <span>

#include "base/assert.h"
#include "cluster/bus/mac.h"
#include "cluster/control/offline/kept_map.h"
#include "cluster/raft/raft_files.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/map_check.h"
#include "cluster/topology/map_codec.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"

namespace quoris::control {

namespace {

// The seed is secret: anyone who knows it can craft keys that collide.
uint64_t draw_hash_seed(Rng& rng) {
  uint64_t seed = 0;
  rng.secret_bytes(std::as_writable_bytes(std::span(&seed, 1)));
  return seed;
}

// A cluster that would split at once starts sharded instead.
bool starts_growable(const NodeFile& file, const StartConfig& config, uint8_t replicas) {
  if (file.partitions != 0 || config.capacity <= 1 || !config.shares_data) return false;
  topology::ClusterMap given;
  for (const auto& [name, value] : config.settings) given.put_setting(name, value);
  return !topology::splits_automatically(given) ||
         (!config.serves_slots && topology::expected_members(given) <= replicas);
}

}  // namespace

Result<StoredNode> read_stored_node(Disk& disk, const Self& self) {
  Result<std::optional<NodeFile>> file = read_node_file(disk, self.directory);
  if (!file) return file.error();
  uint64_t torn_bytes = 0;
  auto state = raft::read_state(disk, self.directory, torn_bytes);
  if (!state) return state.error();
  StoredNode stored{.file = file->value_or(NodeFile())};
  if (stored.file.is_member() && !*state) {
    return Error{
        Errc::corrupt,
        fmt::format("{} is the directory of node {} ({}), but {} is missing, so its last Raft vote "
                    "is unknown. Start it with --seed and an empty data directory; it replaces the "
                    "old node once that is marked DOWN",
                    self.directory, raw(stored.file.number), stored.file.name, raft::kStateName)};
  }
  if (*state) stored.raft = std::move(**state);
  if (stored.raft.snapshot == nullptr) return stored;
  Result<topology::ClusterMap> map = snapshot_map(*stored.raft.snapshot);
  if (!map) {
    return Error{map.error().code, fmt::format("{}/{}: {}", self.directory, raft::kSnapshotName,
                                               map.error().message)};
  }
  stored.map = std::move(map).value();
  if (!stored.file.cluster_id.empty() && stored.file.cluster_id != stored.map.id) {
    return Error{
        Errc::corrupt,
        fmt::format("the recovery of {} was interrupted: run `quoris recover --new-cluster` again",
                    self.directory)};
  }
  // A founder may have lost power between writing the snapshot and the node file.
  const topology::Member* member = stored.map.find_identity(self.identity);
  if (member != nullptr && !stored.file.is_member()) stored.file.number = member->number;
  stored.file.cluster_id = stored.map.id;
  stored.file.cluster_name = stored.map.name;
  return stored;
}

Status check_secret(std::string_view secret) {
  if (secret.empty() || !bus::hmac_sha256(secret, "").empty()) return ok();
  return Error{Errc::unsupported,
               "libcrypto refuses HMAC-SHA256, which nodes need to authenticate with "
               "cluster-secret: check the OpenSSL configuration (OPENSSL_CONF)"};
}

Result<raft::SnapshotPtr> bootstrap_cluster(const Self& self, const StartConfig& config, Rng& rng,
                                            topology::ClusterMap& map) {
  const NodeFile& file = self.file;
  const uint8_t replicas =
      file.replication_factor != 0 ? file.replication_factor : topology::kReplicationFactorDefault;
  uint16_t capacity = file.partitions != 0 ? file.partitions : config.capacity;
  if (capacity == 0) capacity = topology::kPartitionsDefault;
  const bool is_growable = starts_growable(file, config, replicas);
  const topology::FoundCluster founding{.name = file.cluster_name,
                                        .id = draw_cluster_id(rng),
                                        .hash_seed = draw_hash_seed(rng),
                                        .partitions = is_growable ? uint16_t{1} : capacity,
                                        .replication_factor = replicas,
                                        .founder = self.as_new_member()};
  constexpr LogIndex kFirst{1};
  const auto applied = topology::apply(map, kFirst, founding);
  if (!applied) {
    return Error{
        Errc::invalid_argument,
        "cannot create the cluster: " + applied.error().message +
            " (node-id, cluster-name and rack may contain only letters, digits, '.', '_' and '-')"};
  }
  std::vector<topology::Setting> settings = config.settings;
  if (config.shares_data) {
    const std::string_view data =
        config.has_own_data ? topology::kMergingData : topology::kSharedData;
    settings.push_back({.name = std::string(topology::kDataSetting), .value = std::string(data)});
  }
  if (is_growable) {
    std::ranges::move(topology::growable_settings(capacity), std::back_inserter(settings));
  }
  LogIndex last = kFirst;
  for (topology::Setting& setting : settings) {
    last = LogIndex{raw(last) + 1};
    const auto set = topology::apply(
        map, last,
        topology::SetSetting{.name = std::move(setting.name), .value = std::move(setting.value)});
    QUORIS_ASSERT(set.has_value());
  }
  raft::Snapshot snapshot{.index = last,
                          .term = Term{1},
                          .configuration = {.voters = {applied->number}, .learners = {}},
                          .data = topology::encode_map(map)};
  return std::make_shared<const raft::Snapshot>(std::move(snapshot));
}

}  // namespace quoris::control
