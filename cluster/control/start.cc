// Control: what this node is, by what its directory holds and what the start was told.
#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "base/assert.h"
#include "base/text.h"
#include "cluster/bus/mac.h"
#include "cluster/control/backup_marker.h"
#include "cluster/control/control.h"
#include "cluster/raft/raft_files.h"
#include "cluster/topology/map_check.h"
#include "cluster/topology/map_codec.h"
#include "cluster/topology/node_name.h"
#include "persistence/identity.h"

namespace quoris::control {

namespace {

constexpr const char* kDefaultClusterName = "quoris";

Error contradiction(std::string_view what, std::string_view kept, std::string_view wished) {
  return {Errc::invalid_argument,
          fmt::format("the data directory says {} {}, the start says {}", what, kept, wished)};
}

// Whoever knows it can make keys that collide.
uint64_t draw_hash_seed(Rng& rng) {
  uint64_t seed = 0;
  rng.secret_bytes(std::as_writable_bytes(std::span(&seed, 1)));
  return seed;
}

bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Addresses aside, which may change at any time.
bool says_who_it_is(const StartConfig& config) {
  return !config.cluster_name.empty() || config.secret || !config.name.empty() ||
         !config.rack.empty() || config.weight != 0 || config.replication_factor != 0 ||
         config.partitions != 0 || !config.seeds.empty();
}

// Else every other node would take the secret for a wrong one.
Status check_secret(std::string_view secret) {
  if (secret.empty() || !bus::hmac_sha256(secret, "").empty()) return ok();
  return Error{Errc::unsupported,
               "libcrypto refuses HMAC-SHA256, by which nodes prove that they know the "
               "cluster-secret: see the configuration of OpenSSL (OPENSSL_CONF)"};
}

}  // namespace

Result<std::unique_ptr<Control>> Control::open(const Parts& parts, const Options& options,
                                               const StartConfig& config) {
  std::unique_ptr<Control> self(new Control(parts, options));
  if (Status status = self->decide(config); !status) return status.error();
  return self;
}

// All that can be refused is looked at before anything is written.
//
// A power cut between two of the writes: the node file stands before Raft's files do, without a
// number; they are durable, empty or not, before it has one. So a number without Raft's files, and
// Raft's files without the node file, are losses of another kind.
Status Control::decide(const StartConfig& config) {
  Result<std::optional<raft::StoredState>> kept = read_kept();
  if (!kept) return kept.error();
  // Without state it has promised nothing yet, and is let in (again) to be told the map.
  const bool has_state = *kept && ((*kept)->snapshot != nullptr || !(*kept)->entries.empty());
  const bool is_member = file_.is_member() && has_state;
  if (is_member) {
    number_ = file_.number;
    peers_.begin_ahead();
    for (const raft::LogEntry& entry : (*kept)->entries) peers_.look_ahead(entry);
    if (Status status = check_identity(); !status) return status;
  }
  if (Status status = check_config(config); !status) return status;
  if (is_member) {
    if (Status status = check_map(config); !status) return status;
  }
  const std::string kept_secret = file_.secret;
  take_config(config);
  if (Status usable = check_secret(file_.secret); !usable) return usable;
  const bool has_others = peers_.known_map().members.size() > 1;
  if (Status status = check_backup_marker(parts_.env.disk, parts_.directory, has_others); !status) {
    return status;
  }
  if (is_member) asked_seeds_ = called_seeds_ = config.seeds;
  wants_shared_data_ = config.shares_data;
  file_.boot = BootNumber{raw(file_.boot) + 1};

  raft::SnapshotPtr founded;
  if (!has_state && !file_.is_member() && file_.contacts.empty()) {
    Result<raft::SnapshotPtr> made = found(config);
    if (!made) return made.error();
    founded = std::move(made).value();
  }
  // Before anybody hears of this life.
  NodeFile next_file = file_;
  if (!is_secret_kept_) next_file.secret = kept_secret;
  if (Status written = write_node_file(parts_.env.disk, parts_.directory, next_file); !written) {
    return written;
  }
  Result<raft::StoredState> state = begin_raft(founded);
  if (!state) return state.error();
  if (founded != nullptr) {
    parts_.log.write(LogLevel::notice, "cluster: founded {} with {}, as node {}", map_.name,
                     counted(map_.partitions.size(), "partition"), raw(number_));
  }
  if (is_member || founded != nullptr) {
    make_member(std::move(state).value());
  } else {
    stored_ = std::move(state).value();
  }
  return ok();
}

// What the directory says, into file_ and map_; Raft's own state, if it ever began here.
Result<std::optional<raft::StoredState>> Control::read_kept() {
  Result<std::optional<NodeFile>> file = read_node_file(parts_.env.disk, parts_.directory);
  if (!file) return file.error();
  uint64_t torn_bytes = 0;
  auto state = raft::read_state(parts_.env.disk, parts_.directory, torn_bytes);
  if (!state) return state.error();
  if (*file) file_ = std::move(**file);
  if (file_.is_member() && !*state) {
    return Error{Errc::corrupt,
                 fmt::format("{} is the directory of node {} ({}), but {} is missing: it may have "
                             "voted, and would not know. Start it with --seed and an empty data "
                             "directory; it takes the id over once the others have it down",
                             parts_.directory, raw(file_.number), file_.name, raft::kStateName)};
  }
  if (!*state || (*state)->snapshot == nullptr) return state;
  Result<topology::ClusterMap> map = topology::decode_map((*state)->snapshot->data);
  if (!map) {
    return Error{map.error().code, fmt::format("{}/{}: {}", parts_.directory, raft::kSnapshotName,
                                               map.error().message)};
  }
  map_ = std::move(map).value();
  if (map_.version < (*state)->snapshot->index) topology::skip(map_, (*state)->snapshot->index);
  if (!file_.cluster_id.empty() && file_.cluster_id != map_.id) {
    return Error{Errc::corrupt,
                 fmt::format("{} was being recovered as a cluster of its own, and that was not "
                             "ended: run `quoris recover --new-cluster` again",
                             parts_.directory)};
  }
  // A founder whose power failed between the two files.
  if (const topology::Member* self = map_.find_identity(parts_.identity);
      self != nullptr && !file_.is_member()) {
    file_.number = self->number;
  }
  file_.cluster_id = map_.id;
  file_.cluster_name = map_.name;
  return state;
}

// Founding: the number counts once the snapshot does.
Result<raft::StoredState> Control::begin_raft(const raft::SnapshotPtr& founded) {
  auto opened = raft::RaftStorage::open(parts_.env.disk, *this, parts_.directory);
  if (!opened) return opened.error();
  storage_ = std::move(opened->storage);
  if (founded == nullptr) return std::move(opened->state);
  Result<raft::StoredState> state = storage_->found(founded);
  if (!state) return state;
  file_.number = number_ = founded->configuration.voters.front();
  file_.cluster_id = map_.id;
  file_.replication_factor = 0;
  file_.partitions = 0;
  peers_.begin_ahead();
  if (Status written = write_node_file(parts_.env.disk, parts_.directory, file_); !written) {
    return written.error();
  }
  return state;
}

// The number is given to a data directory, and this is not the one.
Status Control::check_identity() const {
  const topology::Member* self = peers_.known_map().find(number_);
  if (self == nullptr || self->identity == parts_.identity) return ok();
  return Error{
      Errc::corrupt,
      fmt::format("{} is the directory of node {} ({}), but its file {} belongs to another node, "
                  "or was lost and made anew: put the right one back ({}), or start with --seed "
                  "and an empty data directory; it takes the id over once the others have it down",
                  parts_.directory, raw(number_), file_.name, persistence::kIdentityName,
                  self->identity)};
}

// Addresses may change, and the secret if the others take it. Rack, weight and replication factor
// are the map's once the node was let in: what the start says of them has no effect. All else stays
// what it is.
Status Control::check_config(const StartConfig& config) const {
  const NodeFile& kept = file_;
  const auto differs = [](const std::string& was, const std::string& is) {
    return !is.empty() && !was.empty() && was != is;
  };
  if (!kept.is_member()) {
    if (config.name.empty() || !std::ranges::all_of(config.name, is_digit)) return ok();
    return Error{
        Errc::invalid_argument,
        fmt::format("node-id {} is digits only, which commands take for a node's number: it "
                    "has to have a letter",
                    config.name)};
  }
  if (differs(kept.name, config.name)) return contradiction("node-id", kept.name, config.name);
  if (differs(kept.cluster_name, config.cluster_name)) {
    return contradiction("cluster-name", kept.cluster_name, config.cluster_name);
  }
  return ok();
}

// What the founder said once.
Status Control::check_map(const StartConfig& config) const {
  const topology::ClusterMap& map = peers_.known_map();
  if (config.partitions != 0 && config.partitions != map.partitions.size()) {
    return contradiction("partitions", std::to_string(map.partitions.size()),
                         std::to_string(config.partitions));
  }
  return ok();
}

void Control::take_config(const StartConfig& config) {
  // Nobody has let it in as what the last start said: this one may say all anew.
  if (!file_.is_member() && says_who_it_is(config)) {
    NodeFile anew;
    anew.boot = file_.boot;
    if (config.seeds.empty()) anew.contacts = std::move(file_.contacts);
    file_ = std::move(anew);
  }
  const auto take = [](std::string& into, const std::string& said) {
    if (!said.empty()) into = said;
  };
  take(file_.cluster_name, config.cluster_name);
  if (file_.cluster_name.empty()) file_.cluster_name = kDefaultClusterName;
  take_secret(config);
  take(file_.name, config.name);
  // As long as a name may be, and nobody else's.
  if (file_.name.empty()) file_.name = topology::default_node_name(parts_.identity);
  take(file_.announce_host, config.announce_host);
  if (!file_.is_member()) {
    take(file_.rack, config.rack);
    if (config.weight != 0) file_.weight = config.weight;
    if (config.replication_factor != 0) file_.replication_factor = config.replication_factor;
  }
  file_.client_port = config.client_port;
  file_.cluster_port = config.cluster_port;
  if (config.partitions != 0) file_.partitions = config.partitions;
  for (const HostPort& seed : config.seeds) {
    if (std::ranges::find(file_.contacts, seed) == file_.contacts.end()) {
      file_.contacts.push_back(seed);
    }
  }
  host_ = !file_.announce_host.empty() ? file_.announce_host : config.bind_host;
}

// The others' may be another one: it is kept when one of them has taken it.
void Control::take_secret(const StartConfig& config) {
  if (!config.secret || *config.secret == file_.secret) return;
  file_.secret = *config.secret;
  const bool is_alone = map_.is_founded() && peers_.known_map().members.size() <= 1;
  if (!file_.is_member() || is_alone) return;
  is_secret_kept_ = false;
  parts_.log.write(LogLevel::notice,
                   "cluster: cluster-secret differs from the one in the data directory; the new "
                   "one is saved once another member has accepted it");
}

// The first entries of the log are the cluster itself: it is begun as a snapshot of them.
Result<raft::SnapshotPtr> Control::found(const StartConfig& config) {
  if (host_.empty()) host_ = config.local_host;
  const topology::FoundCluster founding{
      .name = file_.cluster_name,
      .id = draw_cluster_id(parts_.env.rng),
      .hash_seed = draw_hash_seed(parts_.env.rng),
      .partitions = file_.partitions != 0 ? file_.partitions
                                          : static_cast<uint16_t>(topology::kPartitionsDefault),
      .replication_factor = file_.replication_factor != 0 ? file_.replication_factor
                                                          : topology::kReplicationFactorDefault,
      .founder = newcomer()};
  constexpr LogIndex kFirst{1};
  const auto applied = topology::apply(map_, kFirst, founding);
  if (!applied) {
    return Error{Errc::invalid_argument,
                 "cannot create the cluster: " + applied.error().message +
                     " (node-id, cluster-name and rack are letters, digits, '.', '_' and '-')"};
  }
  std::vector<topology::Setting> settings = config.settings;
  if (config.shares_data) {
    const std::string_view data =
        config.has_own_data ? topology::kMergingData : topology::kSharedData;
    settings.push_back({.name = std::string(topology::kDataSetting), .value = std::string(data)});
  }
  LogIndex last = kFirst;
  for (topology::Setting& setting : settings) {
    last = LogIndex{raw(last) + 1};
    const auto set = topology::apply(
        map_, last,
        topology::SetSetting{.name = std::move(setting.name), .value = std::move(setting.value)});
    QUORIS_ASSERT(set.has_value());
  }
  raft::Snapshot snapshot{.index = last,
                          .term = Term{1},
                          .configuration = {.voters = {applied->number}, .learners = {}},
                          .data = topology::encode_map(map_)};
  return std::make_shared<const raft::Snapshot>(std::move(snapshot));
}

// Raft and gossip begin.
void Control::make_member(raft::StoredState state) {
  QUORIS_ASSERT(phase_ == Phase::newcomer);
  QUORIS_ASSERT(number_ != topology::kNoNode);
  raft::Options raft_options = options_.raft;
  raft_options.self = number_;
  raft_options.bytes_kept = std::min(raft_options.bytes_kept, options_.log_bytes_min / 2);
  raft_ = std::make_unique<raft::Raft>(raft_options, std::move(state), parts_.env.rng, now_us());
  gossip_ = std::make_unique<membership::Gossip>(
      membership::MemberSpec{.number = number_, .boot = file_.boot}, options_.gossip,
      parts_.env.rng, moment());
  proposals_.begin_life(file_.boot);
  lease_.begin_life(file_.boot);
  phase_ = Phase::member;
}

}  // namespace quoris::control
