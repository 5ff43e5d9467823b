#include "server/node/node.h"

#include <algorithm>
#include <utility>

#include "base/units.h"
#include "cluster/member/data_time.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "cluster/topology/node_name.h"
#include "server/admin/map/map_watch.h"
#include "server/admin/monitoring/keyspace_figures.h"
#include "server/admin/monitoring/node_figures.h"
#include "server/admin/monitoring/recorder.h"
#include "server/admin/rows/rows.h"
#include "server/interop/jobs/job.h"
#include "server/interop/replicaof/replicaof.h"
#include "server/routing/shared_data.h"
#include "server/routing/tracing/tracer.h"
#include "server/runtime/random_hex.h"

namespace quoris::server {
namespace {

// Longest string of a client, whatever proto-max-bulk-len says: with its key and what else stands
// in the log beside it, it fits into a value.
constexpr uint64_t kStringMax = 4095 * kMiB;
static_assert(kStringMax < store::kLengthMax);

std::vector<std::span<const command::CommandSpec>> families(const Node::Parts& parts) {
  const auto own = command_families();
  std::vector<std::span<const command::CommandSpec>> all(own.begin(), own.end());
  if (parts.cluster == nullptr) {
    std::erase_if(all, [](const auto& rows) { return rows.data() == sentinel_rows().data(); });
  }
  all.push_back(parts.more_commands);
  return all;
}

HashSecret draw_secret(Rng& rng) {
  HashSecret secret;
  rng.secret_bytes(std::as_writable_bytes(std::span(&secret.seed, 1)));
  return secret;
}

// All members hash alike, and each stamps its writes with its number. A cluster has one database:
// its partitions are parts of it.
store::Store member_store(const member::Member& cluster, const SettingValues& settings) {
  const topology::ClusterMap& map = cluster.map();
  // The directory of a node that ran alone may tell of all that it had.
  const size_t databases = std::max(member::Replication::databases_of(map.partitions.size()),
                                    static_cast<size_t>(settings.databases));
  return {databases, HashSecret{.seed = map.hash_seed}, cluster.number()};
}

// A newcomer's holds nothing, and is replaced when it is let in.
store::Store first_store(const Node::Parts& parts) {
  if (parts.cluster != nullptr) return member_store(*parts.cluster, parts.settings.values());
  const HashSecret secret =
      parts.directory != nullptr ? parts.directory->identity().secret : draw_secret(parts.env.rng);
  return {static_cast<size_t>(parts.settings.values().databases), secret, NodeNumber{0}};
}

bool is_lfu(EvictionPolicy policy) {
  return policy == EvictionPolicy::allkeys_lfu || policy == EvictionPolicy::volatile_lfu;
}

bool is_lru(EvictionPolicy policy) {
  return policy == EvictionPolicy::allkeys_lru || policy == EvictionPolicy::volatile_lru;
}

store::CollectionLimits collection_limits_of(const SettingValues& values) {
  return {
      .hash_max_packed_fields = static_cast<size_t>(values.hash_max_listpack_entries),
      .hash_max_packed_bytes = values.hash_max_listpack_value,
      .set_max_intset_members = static_cast<size_t>(values.set_max_intset_entries),
      .set_max_packed_members = static_cast<size_t>(values.set_max_listpack_entries),
      .set_max_packed_bytes = values.set_max_listpack_value,
      .zset_max_packed_members = static_cast<size_t>(values.zset_max_listpack_entries),
      .zset_max_packed_bytes = values.zset_max_listpack_value,
      .list_max_packed = values.list_max_listpack_size,
      .stream_node_max_bytes = values.stream_node_max_bytes,
      .stream_node_max_entries = static_cast<uint64_t>(values.stream_node_max_entries),
  };
}

}  // namespace

Node::Node(const Parts& parts)
    : env_(parts.env),
      host_(parts.host),
      edge_(parts.edge),
      settings_(parts.settings),
      cluster_(parts.cluster),
      is_newcomer_(parts.cluster != nullptr && !parts.cluster->is_member()),
      log_(parts.log_sink),
      store_(first_store(parts)),
      commands_(families(parts)),
      dispatcher_(*this),
      durability_(*this, parts.directory),
      pubsub_(*this),
      notifications_(pubsub_),
      waiting_(*this),
      run_id_(random_hex(parts.env.rng, 20)),
      node_id_(parts.settings.values().node_id),
      replica_(std::make_unique<Replicaof>(*this)),
      jobs_(std::make_unique<Jobs>()),
      tracer_(std::make_unique<Tracer>(*this)),
      recorder_(std::make_unique<Recorder>(*this)) {
  if (cluster_ != nullptr) {
    node_id_ = cluster_->name();
    map_watch_ = std::make_unique<MapWatch>(*this, *cluster_);
    shared_data_ = std::make_unique<SharedData>(*this, *cluster_);
    data_settings_.is_partition = true;
  }
  if (node_id_.empty()) {
    node_id_ =
        topology::default_node_name(parts.directory != nullptr ? parts.directory->identity().node_id
                                                               : random_hex(env_.rng, 20));
  }
  for (const auto& [name, other] : values().renamed_commands) {
    const command::Command* const renamed = commands_.find_original(name);
    if (renamed != nullptr) commands_.rename(*renamed, other);
  }
  store_.breath() = Breath(&edge_);
  outbox_.breath() = Breath(&edge_);
  refresh_time();
  rights_.start();
  started_at_s_ = now_us_ / 1'000'000;
  stats_.commands.resize(commands_.size());
  last_turn_cpu_ns_ = env_.clock.thread_cpu_ns();
  settings_changed();
  startup_memory_ = used_memory();
  tick();
  expire_slice();
}

Node::~Node() = default;

// A newcomer that has been let in gets the store of a member, and loads what it may have held.
void Node::look_for_cluster() {
  if (!is_newcomer_ || stopping_ || !cluster_->is_member()) return;
  is_newcomer_ = false;
  store_ = member_store(*cluster_, values());
  store_.breath() = Breath(&edge_);
  settings_changed();
  durability_.start();
}

store::KeyWaiters* Node::key_waiters() {
  if (serves_shared_data_) [[unlikely]]
    return shared_data_->router().waits().listener();
  return waiting_.listener();
}

void Node::release_replies() {
  replies_.release();
  if (!tracer_->runs().empty()) [[unlikely]]
    tracer_->runs().look();
  if (serves_shared_data_) shared_data_->replication().log_advanced();
}

size_t Node::databases() const {
  if (serves_shared_data_) return shared_data_->partitions();
  return cluster_ != nullptr ? 1 : store_.databases();
}

bool Node::owns(DbIndex db) const { return !serves_shared_data_ || shared_data_->is_led_here(db); }

// Members that share no data answer from their own keys, each by its own clock.
std::optional<int64_t> Node::known_time_us() {
  if (cluster_ == nullptr) return env_.clock.wall_us();
  const bool shares_data = serves_shared_data_ || is_newcomer_ || cluster_->map().shares_data();
  return shares_data ? cluster_->time_us() : env_.clock.wall_us();
}

int64_t Node::read_time_us() {
  const std::optional<int64_t> time_us = known_time_us();
  return time_us ? *time_us : env_.clock.wall_us();
}

void Node::refresh_time() {
  const std::optional<int64_t> time_us = known_time_us();
  if (time_us && !knows_time_ && started_at_s_ != 0) [[unlikely]] {
    // The start was noted by the wall clock.
    started_at_s_ += (*time_us - env_.clock.wall_us()) / 1'000'000;
  }
  knows_time_ = time_us.has_value();
  now_us_ = time_us ? *time_us : env_.clock.wall_us();
  data_time_ms_ = member::data_time_ms(time_us);
}

uint64_t Node::turn_began_ns() {
  const int64_t since_us = std::max<int64_t>(read_time_us() - turn_began_us_, 0);
  const uint64_t now_ns = env_.clock.monotonic_ns();
  return now_ns - std::min(now_ns, static_cast<uint64_t>(since_us) * kNsPerUs);
}

// --- the turn ---------------------------------------------------------------------------------

void Node::run_turn() {
  if (!wants_turn()) return;
  QUORIS_ASSERT(!in_turn_);
  if (is_newcomer_) [[unlikely]]
    look_for_cluster();
  formation_gate_.update();
  in_turn_ = true;
  refresh_time();
  turn_began_us_ = now_us_;
  if (map_watch_ != nullptr) map_watch_->look();
  if (cluster_ != nullptr) replica_->begin_turn();
  SharedData* const shared = shared_data();
  if (is_merging_) [[unlikely]]
    look_for_merge();
  if (shared != nullptr && !sealed_) shared->receive();
  const bool hands_over = is_merging_ && shared != nullptr && !sealed_;
  if (hands_over) [[unlikely]]
    shared->handover().go_on();
  if (!sealed_) command_batches_.run();
  if (clients_.is_dismissing() && clients_.finish_dismissal()) [[unlikely]]
    say_good_bye();
  if (shared != nullptr && !sealed_) shared->replication().run();
  outbox_.end_turn();
  if (!tracer_->runs().empty()) [[unlikely]]
    tracer_->runs().end_turn();
  if (tracking_.is_on()) [[unlikely]]
    tracking_.end_turn();
  if (hands_over) [[unlikely]]
    shared->handover().end_turn();
  // CLIENT KILL is answered only when the connections that it closes are closed.
  clients_.reap();
  replies_.flush();
  clients_.reap();
  note_turn();
  in_turn_ = false;
}

bool Node::wants_turn() const {
  const bool has_requests =
      !command_batches_.is_idle() || (serves_shared_data_ && shared_data_->has_work());
  return (has_requests && !sealed_) || !replies_.is_idle() || clients_.has_closed();
}

void Node::note_turn() {
  const uint64_t cpu = env_.clock.thread_cpu_ns();
  stats_.turn_cpu.record(cpu - last_turn_cpu_ns_);
  last_turn_cpu_ns_ = cpu;
  ++stats_.turns;
}

// --- settings, figures ------------------------------------------------------------------------

void Node::settings_changed() {
  const SettingValues& now = values();
  log_.set_level(now.loglevel);
  log_.set_topics(now.log_topics);
  store::AccessPolicy& access = store_.access();
  access.mode = is_lfu(now.maxmemory_policy) ? store::AccessMode::lfu : store::AccessMode::lru;
  access.guides_eviction = is_lfu(now.maxmemory_policy) || is_lru(now.maxmemory_policy);
  access.lfu_log_factor = static_cast<uint32_t>(now.lfu_log_factor);
  access.lfu_decay_minutes = static_cast<uint32_t>(now.lfu_decay_time);
  store_.limits() = collection_limits_of(now);
  data_settings_.proto_max_bulk_len = std::min(now.proto_max_bulk_len, kStringMax);
  data_settings_.hll_sparse_max_bytes = now.hll_sparse_max_bytes;
  data_settings_.lfu = is_lfu(now.maxmemory_policy);
  // Redis shares its small integers unless entries need an access clock of their own.
  data_settings_.shared_integers =
      now.maxmemory == 0 || !(is_lfu(now.maxmemory_policy) || is_lru(now.maxmemory_policy));
  data_settings_.lazy_user_del = now.lazyfree_lazy_user_del;
  data_settings_.lazy_user_flush = now.lazyfree_lazy_user_flush;
  memory_limit_.settings_changed();
  client_memory_.settings_changed();
  durability_.settings_changed();
  rights_.settings_changed();
  if (shared_data_ != nullptr) {
    shared_data_->replication().set_recent_max(now.repl_backlog_size);
    shared_data_->replication().set_buffer_limit(now.replication_buffer_limit);
    shared_data_->replication().compare_every(static_cast<uint64_t>(now.repair_interval_s) *
                                              kUsPerSecond);
  }
  notifications_.set_events(now.notify_keyspace_events);
  if (!now.latency_tracking) {
    for (CommandStats& stats : stats_.commands) stats.latency.reset();
  }
}

void Node::reset_stats() {
  const LastingStats lasting = stats_.lasting;
  const uint64_t changes = stats_.keyspace.changes;  // since the last save: no figure to reset
  stats_ = NodeStats();
  stats_.lasting = lasting;
  stats_.keyspace.changes = changes;
  stats_.lazily_freed_before = store_.lazily_freed();
  stats_.commands.resize(commands_.size());
}

void Node::count_error(std::string_view code) {
  if (code.empty()) return;  // it was counted where it arose
  ++stats_.errors;
  const auto found = stats_.error_codes.find(code);
  if (found != stats_.error_codes.end()) {
    ++found->second;
  } else if (stats_.error_codes.size() < NodeStats::kErrorCodesMax) {
    stats_.error_codes.emplace(code, 1);
  }
}

// --- timers -----------------------------------------------------------------------------------

void Node::tick() {
  refresh_time();
  const auto now = static_cast<uint64_t>(now_us_);
  stats_.ops_rate.sample(stats_.commands_processed, now);
  stats_.input_rate.sample(stats_.input_bytes, now);
  stats_.output_rate.sample(stats_.output_bytes, now);
  hot_keys_.tick(env_.clock.monotonic_ns() / kNsPerMs);
  note_memory();
  look_for_cluster();
  formation_gate_.update();
  look_for_merge();
  if (map_watch_ != nullptr) map_watch_->users.look();  // also where nobody asks anything
  if (cluster_ != nullptr) {
    cluster_->set_keys(held_keys(*this));
    cluster_->set_load({.memory = counted_memory(),
                        .maxmemory = values().maxmemory,
                        .ops_per_s = stats_.ops_rate.per_second()});
  }
  // Not by the wall clock: where that jumps back, snapshots and the version ceiling would wait.
  const uint64_t now_ns = env_.clock.monotonic_ns();
  if (now_ns >= next_second_ns_) {
    next_second_ns_ = now_ns + kNsPerSecond;
    const auto now_s = static_cast<int64_t>(now_ns / kNsPerSecond);
    if (stats_.recent_latency.is_due(now_s)) {
      stats_.recent_latency.note(client_latency(*this), now_s);
    }
    if (may_change_data()) defragmentation_.begin_if_due();
    durability_.tick();
  }
  edge_.run_unmetered([this, now_ns] { recorder_->tick(now_ns); });
  if (may_change_data() && !durability_.refuses() && !client_pause_.is_on()) {
    waiting_.retry_claims();
  }
  clients_.tick();
  tracking_.tick();
  replica_->tick();
  jobs_->tick();
  const uint64_t period_us = 1'000'000 / static_cast<uint64_t>(values().hz);
  static_cast<void>(env_.timers.schedule(period_us, [this] { tick(); }));
  note_turn();
}

void Node::note_memory() {
  stats_.lasting.note_memory(used_memory(), now_us_ / 1'000'000);
  const bool over = over_memory_limit();
  if (over && stats_.over_memory_since_us == 0) stats_.over_memory_since_us = now_us_;
  if (!over && stats_.over_memory_since_us != 0) {
    stats_.over_memory_us += static_cast<uint64_t>(now_us_ - stats_.over_memory_since_us);
    stats_.over_memory_since_us = 0;
  }
}

void Node::expire_slice() {
  refresh_time();
  const uint64_t started = env_.clock.monotonic_ns();
  // While CLIENT PAUSE holds writes back, expiry changes nothing either.
  const bool may_expire =
      active_expire && !client_pause_.is_on() && !replica_->is_active() && may_change_data();
  const KeyExpiry::Slice slice = key_expiry_.run(data_time_ms_, listeners(), may_expire);
  if (!slice.finished) {
    log_.topic(LogTopic::expiry, "a slice ended before all that is due was removed");
  }
  latency_.note("expire-cycle", (env_.clock.monotonic_ns() - started) / 1'000'000,
                static_cast<uint64_t>(values().latency_monitor_threshold_ms), now_us_ / 1'000'000);
  static_cast<void>(env_.timers.schedule(slice.next_us, [this] { expire_slice(); }));
  note_turn();
}

}  // namespace quoris::server
