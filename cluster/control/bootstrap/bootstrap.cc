#include "cluster/control/bootstrap/bootstrap.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <span>

#include "base/assert.h"
#include "base/conditions/table.h"
#include "base/planted.h"
#include "base/text.h"
#include "cluster/bus/mac.h"
#include "cluster/control/bootstrap/backup_marker.h"
#include "cluster/control/bootstrap/start_decision.h"
#include "cluster/control/identity/set_aside.h"
#include "cluster/control/offline/kept_map.h"
#include "cluster/raft/raft_files.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/map_check.h"
#include "cluster/topology/map_codec.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "persistence/identity.h"
#include "persistence/reserve.h"

namespace quoris::control {

namespace {

// A disk that another program has filled while the node was stopped may have no other free space.
// The node restores the reserve once there is room.
Status save_at_start(const Self& self, Disk& disk) {
  Status saved = self.save(disk);
  if (saved || saved.error().code != Errc::no_space ||
      QUORIS_PLANTED("disk space: a start doesn't use the reserve")) {
    return saved;
  }
  persistence::remove_reserve(disk, self.directory);
  return self.save(disk);
}

// The seed is secret: anyone who knows it can craft keys that collide.
uint64_t draw_hash_seed(Rng& rng) {
  uint64_t seed = 0;
  rng.secret_bytes(std::as_writable_bytes(std::span(&seed, 1)));
  return seed;
}

// A cluster starts sharded if it would split at once, or expects more members than replicas.
bool starts_growable(const NodeFile& file, const StartConfig& config, uint8_t replicas) {
  if (file.partitions != 0 || config.capacity <= 1 || !config.shares_data) return false;
  topology::ClusterMap given;
  for (const auto& [name, value] : config.settings) given.put_setting(name, value);
  if (config.serves_slots && topology::splits_automatically(given)) return false;
  return topology::forbids_automatic_split(given) || topology::expected_members(given) <= replicas;
}

Result<StoredNode> read_stored_node(Disk& disk, const Self& self) {
  Result<std::optional<NodeFile>> file = read_node_file(disk, self.directory);
  if (!file) return file.error();
  if (*file && (*file)->has_old_files) {
    return Error{Errc::io, "the old files of a rejoin were not moved aside; start the node again"};
  }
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
        Errc::invalid_argument,
        fmt::format("the recovery of {} was interrupted: run `quoris recover --new-cluster` again",
                    self.directory)};
  }
  // The first member may have lost power between writing the snapshot and the node file.
  const topology::Member* member = stored.map.find_identity(self.identity);
  if (member != nullptr && !stored.file.is_member()) stored.file.number = member->number;
  stored.file.cluster_id = stored.map.id;
  stored.file.cluster_name = stored.map.name;
  return stored;
}

// Without HMAC, every other node would take the secret for a wrong one.
Status check_secret(std::string_view secret) {
  if (secret.empty() || !bus::hmac_sha256(secret, "").empty()) return ok();
  return Error{Errc::unsupported,
               "libcrypto refuses HMAC-SHA256, which nodes need to authenticate with "
               "cluster-secret: check the OpenSSL configuration (OPENSSL_CONF)"};
}

Result<StartDecision> decide_and_check(const Self& self, const StoredNode& stored,
                                       const topology::ClusterMap& known_map,
                                       const StartConfig& config) {
  Result<StartDecision> decision = decide_start(self, stored, known_map, config);
  if (!decision) return decision;
  for (const std::string& secret :
       {link_secret(decision->self.file.secret), config.alternate_secret.value_or("")}) {
    if (Status usable = check_secret(secret); !usable) return usable.error();
  }
  return decision;
}

// Builds a new cluster's first map in `map`, and returns it as Raft's first snapshot.
Result<raft::SnapshotPtr> bootstrap_cluster(const Self& self, const StartConfig& config, Rng& rng,
                                            topology::ClusterMap& map) {
  const NodeFile& file = self.file;
  const uint8_t replicas =
      file.replication_factor != 0 ? file.replication_factor : topology::kReplicationFactorDefault;
  uint16_t capacity = file.partitions != 0 ? file.partitions : config.capacity;
  if (capacity == 0) capacity = topology::kPartitionsDefault;
  const bool is_growable = starts_growable(file, config, replicas);
  const topology::FoundCluster creation{.name = file.cluster_name,
                                        .id = draw_cluster_id(rng),
                                        .hash_seed = draw_hash_seed(rng),
                                        .partitions = is_growable ? uint16_t{1} : capacity,
                                        .replication_factor = replicas,
                                        .founder = self.as_new_member()};
  constexpr LogIndex kFirst{1};
  const auto applied = topology::apply(map, kFirst, creation);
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
    settings.push_back(first_setting(topology::kDataSetting, data));
  }
  if (is_growable) {
    std::ranges::move(topology::growable_settings(capacity), std::back_inserter(settings));
  }
  LogIndex last = kFirst;
  for (topology::Setting& setting : settings) {
    // No change can give groups to a map that has several partitions.
    if (setting.name == topology::kKeyGroupsSetting) {
      map.put_setting(setting.name, std::move(setting.value));
      continue;
    }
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

}  // namespace

Status check_start(Disk& disk, const std::string& directory, const StartConfig& config) {
  const Result<persistence::Identity> identity = persistence::read_identity(disk, directory);
  if (!identity) return identity.error().code == Errc::unsupported ? identity.error() : ok();
  const Self self{.directory = directory, .identity = identity->node_id, .program = {}};
  const Result<StoredNode> stored = read_stored_node(disk, self);
  if (!stored) return is_curable_by_rejoin(disk, directory, stored.error()) ? ok() : stored.error();
  const Result<topology::ClusterMap> map =
      stored->is_member() ? newest_map(stored->raft) : stored->map;
  const Result<StartDecision> decision =
      decide_and_check(self, *stored, map ? *map : stored->map, config);
  return decision ? ok() : decision.error();
}

// All checks come before the first write.
//
// The order of the writes survives a power cut: first the node file without a number, then Raft's
// files (even if empty), then the number. So a number without Raft's files, or Raft's files without
// the node file, mean that files were lost.
Bootstrap::Progress Bootstrap::load(raft::StorageOwner& owner,
                                    std::unique_ptr<raft::RaftStorage>& storage) {
  using Kind = StartDecision::Kind;
  Disk& disk = context_.env.disk;
  const Result<StoredNode> stored = read_stored_node(disk, self_);
  if (!stored) return stored.error();
  map_ = stored->map;
  if (stored->is_member()) peers_.look_ahead(stored->raft);
  const Result<StartDecision> decision =
      decide_and_check(self_, *stored, peers_.known_map(), config_);
  if (!decision) return decision.error();
  self_ = decision->self;
  if (self_.old_secret) {
    context_.log.write(
        LogLevel::notice,
        "cluster: the configured cluster-secret differs from the one in the data directory; using "
        "the configured one, which will be saved once another member accepts it");
  }
  const bool has_others = peers_.known_map().members.size() > 1;
  if (Status status = check_backup_marker(disk, self_.directory, has_others); !status)
    return status.error();
  if (decision->kind == Kind::resume) peers_.call_seeds(config_.seeds);
  peers_.watch_seeds(config_.seeds);
  raft::SnapshotPtr first;
  if (decision->kind == Kind::bootstrap) {
    Result<raft::SnapshotPtr> made = bootstrap_cluster(self_, config_, context_.env.rng, map_);
    if (!made) return made.error();
    first = std::move(made).value();
  }
  // The new boot number is durable before any other node hears of it.
  if (Status saved = save_at_start(self_, disk); !saved) return saved.error();
  auto opened = raft::RaftStorage::open(disk, owner, self_.directory);
  if (!opened) return opened.error();
  storage = std::move(opened->storage);
  if (first != nullptr) return store_new_cluster(*storage, first);
  if (decision->kind == Kind::resume) return std::optional(std::move(opened->state));
  stored_ = std::move(opened->state);
  return std::optional<raft::StoredState>();
}

// The first member saves its number only after the snapshot.
Bootstrap::Progress Bootstrap::store_new_cluster(raft::RaftStorage& storage,
                                                 const raft::SnapshotPtr& first) {
  Result<raft::StoredState> state = storage.found(first);
  if (!state) return state.error();
  self_.file.number = self_.number = first->configuration.voters.front();
  self_.file.cluster_id = map_.id;
  self_.file.replication_factor = 0;
  self_.file.partitions = 0;
  peers_.look_ahead({});
  if (Status saved = self_.save(context_.env.disk); !saved) return saved.error();
  context_.log.write(LogLevel::notice,
                     "cluster: created the new cluster {} with {}; this is node {}", map_.name,
                     counted(map_.partitions.size(), "partition"), raw(self_.number));
  return std::optional(std::move(state).value());
}

Bootstrap::Progress Bootstrap::ask_seeds(raft::RaftStorage& storage) {
  joiner_.ask();
  if (!seeds_.is_active()) return std::optional<raft::StoredState>();
  forming_.count_listening_time();
  const std::optional<HostPort> own = seeds_.run(forming_.has_listened());
  if (!own) return std::optional<raft::StoredState>();
  if (self_.host.empty()) self_.host = own->host;
  const auto first = bootstrap_cluster(self_, config_, context_.env.rng, map_);
  if (!first) return first.error();
  return store_new_cluster(storage, *first);
}

Bootstrap::Progress Bootstrap::on_join_answer(const bus::Sender& from, const JoinAnswer& answer) {
  Joiner::Progress progress = joiner_.on_answer(from, answer, seeds_.is_active());
  if (!progress) return progress.error();
  if (!*progress) return std::optional<raft::StoredState>();
  map_ = std::move(**progress);
  context_.log.write(LogLevel::notice, "cluster: this is node {} of the cluster {} ({} members)",
                     raw(self_.number), map_.name, map_.members.size());
  return std::optional(std::exchange(stored_, {}));
}

Status Bootstrap::on_refused(const bus::RefusalReport& report, bool is_trusted) {
  seeds_.on_refused(report);
  if (report.began_here && report.notice.reason == bus::Refusal::secret) {
    const Condition wait =
        context_.phase == Phase::joining ? Condition::joining : Condition::no_majority;
    context_.conditions.raise(
        wait, fmt::format("{}: {}", condition_row(wait).cause,
                          self_.lacks_secret() ? "it has no cluster-secret"
                                               : "its cluster-secret differs from a peer's"));
  }
  // A node may be one of its own seeds, but should not be the only one.
  const bool is_self = report.notice.reason == bus::Refusal::itself;
  if (is_self && (seeds_.is_active() || self_.file.contacts.size() > 1)) return ok();
  // A node that refuses early in the handshake has not sent its name.
  const std::string_view who =
      report.node.name.empty() ? std::string_view("the node") : report.node.name;
  if (is_trusted && peers_.is_alone_with_seeds() && report.began_here &&
      report.notice.reason == bus::Refusal::other_data) {
    return Error{
        Errc::invalid_argument,
        fmt::format(
            "{} at {} belongs to another cluster than this data directory ({}, id {}): to keep "
            "this one and its data, start without --seed; to join that cluster, start with an "
            "empty directory",
            who, report.address, map_.name, map_.id)};
  }
  if (!report.by_peer || (!is_trusted && !is_self)) return ok();
  if (!report.began_here && (report.notice.reason == bus::Refusal::other_identity ||
                             report.notice.reason == bus::Refusal::other_data)) {
    if (Status status = forming_.on_called_by_other_cluster(report); !status) return status;
  }
  if (context_.phase == Phase::joining && report.notice.reason == bus::Refusal::name_in_use) {
    joiner_.on_name_in_use(report.node.number);
  }
  // Neither keeps a replacement from joining for long, and the bus has logged them.
  if (report.notice.reason == bus::Refusal::other_identity ||
      report.notice.reason == bus::Refusal::name_taken) {
    return ok();
  }
  if (context_.phase != Phase::joining || !joiner_.is_new_refusal(report.notice.text)) return ok();
  context_.log.write(LogLevel::warning, "cannot join the cluster: refused by {} at {}: {}", who,
                     report.address, report.notice.text);
  return ok();
}

}  // namespace quoris::control
