// Node: a database node without its edge. Owns its parts, keeps their time, runs turns and timers,
// starts and stops.
//
// Driven from outside: clients() takes connections, their handlers bring bytes, run_turn() executes
// what has come. Runs over libuv and in the simulator alike, from the same Env.
// One turn: execute what all clients have sent, hand the effects to the outbox's listeners once,
// then write once per client.
//
// Invariants: nothing executes outside run_turn() and timers. All limits stand in the settings.
// Start reading at run_turn().
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/certificate_expiry.h"
#include "base/env.h"
#include "base/host.h"
#include "base/log.h"
#include "base/stream.h"
#include "base/transport.h"
#include "command/data_context.h"
#include "command/table.h"
#include "server/admin/cluster/cluster_replies.h"
#include "server/connection/client_memory.h"
#include "server/connection/client_pause.h"
#include "server/connection/clients.h"
#include "server/connection/replies.h"
#include "server/exec/command_batches.h"
#include "server/exec/dispatcher.h"
#include "server/exec/notifications.h"
#include "server/exec/pubsub.h"
#include "server/exec/rights/rights.h"
#include "server/exec/scripts/functions.h"
#include "server/exec/scripts/scripts.h"
#include "server/exec/tracking/tracking.h"
#include "server/exec/waiting.h"
#include "server/runtime/command_logs.h"
#include "server/runtime/formation_gate.h"
#include "server/settings/settings.h"
#include "server/settings/settings_table.h"
#include "server/stats/hot_keys.h"
#include "server/stats/latency_monitor.h"
#include "server/stats/stats.h"
#include "server/storage/defragmentation.h"
#include "server/storage/durability.h"
#include "server/storage/key_expiry.h"
#include "server/storage/memory_limit.h"
#include "store/outbox.h"
#include "store/store.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

class Jobs;
class Recorder;
class Replicaof;
class SharedData;
class Tracer;
struct MapWatch;

// What the edge does for the node besides connections.
class NodeEdge : public Breather {
 public:
  // Ends the process in an orderly way after this turn; exit status as given.
  virtual void stop(int exit_status) = 0;

  // The node is about to end: clients that come now are to find another one.
  virtual void stop_listening() {}

  // Replaces a file as a whole (CONFIG REWRITE), durably.
  virtual Status replace_file(const std::string& path, std::string_view content) = 0;
  virtual Result<std::string> read_file(const std::string& path) = 0;

  // Called after a setting changed that only the edge can act on (port, bind, logfile, maxclients
  // ...). An error refuses the change.
  virtual Status apply_setting(std::string_view name, const SettingValues& values) = 0;

  // DEBUG SLEEP: holds the reactor thread.
  virtual void sleep_us(uint64_t microseconds) = 0;

  // Connections to servers that are no members of the cluster. Null: there can be none.
  [[nodiscard]] virtual Transport* transport() { return nullptr; }

  // Empty without TLS.
  [[nodiscard]] virtual std::vector<CertificateExpiry> certificate_expiries() const { return {}; }

  // The data is loaded, and the node serves.
  virtual void on_serving() {}

  // A script holds the loop: takes the connections that wait.
  virtual void accept_now() {}

  // SHUTDOWN NOSAVE while a script runs: ends the process on the spot. What the script has done is
  // in no log, so it never was.
  virtual void end_at_once() {}

  // SCRIPT DEBUG YES: makes a copy of the process, which has `stream`'s connection and no other way
  // to reach anybody. True in the copy, which has to end by end_at_once().
  [[nodiscard]] virtual Result<bool> begin_copy(const Stream& /*stream*/) {
    return Error{Errc::unsupported, "this process can't be copied"};
  }

  // Runs `reader`, which only reads statistics. The simulator charges no time for it, so what is
  // recorded has no influence on a run.
  virtual void run_unmetered(const std::function<void()>& reader) { reader(); }

  // A long command is running: what has to go on meanwhile may do so, and is to cost it next to
  // nothing. Changes nothing of the node.
  void breathe() override {}
};

class Node final : public TurnHandler {
 public:
  struct Parts {
    Env env;
    Host& host;
    LogSink& log_sink;
    NodeEdge& edge;
    Settings& settings;
    persistence::DataDirectory* directory = nullptr;  // outlives the node; null: nothing is kept
    member::Member* cluster = nullptr;                // outlives the node; null: it runs alone
    std::span<const command::CommandSpec> more_commands = {};  // of tests
  };

  explicit Node(const Parts& parts);
  ~Node() override;
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Begins to load what the directory holds. Once, when all else stands. A newcomer to a cluster
  // begins when it is let in: the cluster says how keys are hashed, and under which number writes
  // are stamped.
  void start() {
    functions_.start();
    if (!is_newcomer_) durability_.start();
  }

  // --- TurnHandler ------------------------------------------------------------------------------
  void run_turn() override;
  [[nodiscard]] bool wants_turn() const override;

  // --- time: cached once per turn, refreshed after a command that took long ---------------------
  [[nodiscard]] int64_t now_ms() const { return now_us_ / 1000; }

  [[nodiscard]] int64_t now_us() const { return now_us_; }

  // False: a member that does not know the cluster time yet. now_ms() is its wall clock then.
  [[nodiscard]] bool knows_time() const { return knows_time_; }

  // For expiry and versions: now_ms(), or while the time is unknown, a time before all of them.
  [[nodiscard]] int64_t data_time_ms() const { return data_time_ms_; }

  // Reads the clock: the cluster time of a member, else the wall clock.
  [[nodiscard]] int64_t read_time_us();

  void refresh_time();

  // By the monotonic clock, as far as the other one has not jumped meanwhile.
  [[nodiscard]] uint64_t turn_began_ns();

  // --- parts ------------------------------------------------------------------------------------
  [[nodiscard]] Env& env() { return env_; }

  [[nodiscard]] Host& host() { return host_; }

  [[nodiscard]] NodeEdge& edge() { return edge_; }

  [[nodiscard]] Log& log() { return log_; }

  [[nodiscard]] Settings& settings() { return settings_; }

  [[nodiscard]] const SettingValues& values() const { return settings_.values(); }

  [[nodiscard]] store::Store& store() { return store_; }

  [[nodiscard]] const command::CommandTable& commands() const { return commands_; }

  [[nodiscard]] Clients& clients() { return clients_; }

  [[nodiscard]] ClientPause& client_pause() { return client_pause_; }

  [[nodiscard]] const FormationGate& formation_gate() const { return formation_gate_; }

  [[nodiscard]] Dispatcher& dispatcher() { return dispatcher_; }

  [[nodiscard]] CommandBatches& command_batches() { return command_batches_; }

  [[nodiscard]] NodeStats& stats() { return stats_; }

  [[nodiscard]] Slowlog& slowlog() { return command_logs_.of(CommandLogType::slow); }

  [[nodiscard]] CommandLogs& command_logs() { return command_logs_; }

  [[nodiscard]] LatencyMonitor& latency() { return latency_; }

  [[nodiscard]] HotKeys& hot_keys() { return hot_keys_; }

  [[nodiscard]] const Recorder& recorder() const { return *recorder_; }

  [[nodiscard]] Tracer& tracer() { return *tracer_; }

  [[nodiscard]] store::Outbox& outbox() { return outbox_; }

  [[nodiscard]] Durability& durability() { return durability_; }

  // The node waits to be let into its cluster, and takes no data until then.
  [[nodiscard]] bool is_newcomer() const { return is_newcomer_; }

  // There is no data yet: it is being loaded, or will be.
  [[nodiscard]] bool is_loading() const {
    return is_newcomer_ || durability_.is_loading() || is_merging_ || formation_gate_.is_closed();
  }

  // The members of the cluster are bringing together what each had of its own. No client's command
  // sees data before that is done.
  [[nodiscard]] bool is_merging() const { return is_merging_; }

  // False: copies were loaded, and nobody can say yet where they stand. No snapshot is any good.
  [[nodiscard]] bool knows_copies() const { return serves_shared_data_ || !is_merging_; }

  // Null: the node runs alone.
  [[nodiscard]] member::Member* cluster() { return cluster_; }

  // Null unless the cluster keeps its data together and this node has loaded its part.
  [[nodiscard]] SharedData* shared_data() {
    return serves_shared_data_ ? shared_data_.get() : nullptr;
  }

  // Null: the node runs alone.
  [[nodiscard]] MapWatch* map_watch() { return map_watch_.get(); }

  // How many of the store's databases hold keys of clients. In a cluster that keeps its data
  // together each is a partition, and all of them are database 0 to clients.
  [[nodiscard]] size_t databases() const;

  // Commands, expiry and eviction may change keys of this database here: not those that another
  // node leads.
  [[nodiscard]] bool owns(DbIndex db) const;

  [[nodiscard]] Replies& replies() { return replies_; }

  [[nodiscard]] PubSub& pubsub() { return pubsub_; }

  [[nodiscard]] Waiting& waiting() { return waiting_; }

  [[nodiscard]] Tracking& tracking() { return tracking_; }

  [[nodiscard]] Rights& rights() { return rights_; }

  [[nodiscard]] Scripts& scripts() { return scripts_; }

  [[nodiscard]] Functions& functions() { return functions_; }

  // Listeners to what a writer does now; each is null where nobody listens.
  [[nodiscard]] store::Writer::Listeners listeners() {
    return {.sink = outbox_.sink(), .waiters = key_waiters(), .events = notifications_.listener()};
  }

  // Makes a writer for what is done now to one database: by a command, by a slice of a timer.
  [[nodiscard]] store::Writer writer(DbIndex db,
                                     store::ExpiredKeys expired_keys = store::ExpiredKeys::remove) {
    if (serves_shared_data_ && !owns(db)) expired_keys = store::ExpiredKeys::hide;
    return {store_, db, stats_.keyspace, env_.rng, data_time_ms_, listeners(), expired_keys};
  }

  [[nodiscard]] Replicaof& replica() { return *replica_; }

  [[nodiscard]] Jobs& jobs() { return *jobs_; }

  [[nodiscard]] ClusterReplies& cluster_replies() { return cluster_replies_; }

  [[nodiscard]] const command::DataSettings& data_settings() const { return data_settings_; }

  [[nodiscard]] Breather& breather() { return edge_; }

  [[nodiscard]] const std::string& run_id() const { return run_id_; }

  // --node-id, or one that was drawn for the data directory.
  [[nodiscard]] const std::string& node_id() const { return node_id_; }

  [[nodiscard]] int64_t started_at_s() const { return started_at_s_; }

  // Bytes in use when the node was ready, without data: used_memory_startup.
  [[nodiscard]] uint64_t startup_memory() const { return startup_memory_; }

  // --- settings ---------------------------------------------------------------------------------
  // Takes over what a changed setting means for the parts above (log level, access mode ...);
  // called at the start and by CONFIG SET.
  void settings_changed();

  // CONFIG RESETSTAT.
  void reset_stats();

  // Bytes allocated: all of the heap, client buffers included.
  [[nodiscard]] uint64_t used_memory() const;

  // The part of used_memory() that `maxmemory` doesn't count.
  [[nodiscard]] uint64_t uncounted_memory() const;

  // The rest, which is compared with `maxmemory`.
  [[nodiscard]] uint64_t counted_memory() const;

  [[nodiscard]] const Defragmentation& defragmentation() const { return defragmentation_; }

  [[nodiscard]] MemoryLimit& memory_limit() { return memory_limit_; }

  [[nodiscard]] ClientMemory& client_memory() { return client_memory_; }

  [[nodiscard]] bool over_memory_limit() const { return memory_excess() > 0; }

  // Bytes above `maxmemory`.
  [[nodiscard]] uint64_t memory_excess() const {
    const uint64_t limit = values().maxmemory;
    if (limit == 0) return 0;
    if (used_memory() <= limit) return 0;
    return std::max(counted_memory(), limit) - limit;
  }

  // An error reply was sent: INFO errorstats.
  void count_error(std::string_view code);

  // DEBUG SET-ACTIVE-EXPIRE.
  bool active_expire = true;

  struct Shutdown {
    std::optional<bool> save;  // a last snapshot; unset: if there are `save` points
    bool force = false;        // also if the disk fails
    bool now = false;          // clients and other nodes are not waited for
  };

  // SHUTDOWN, SIGTERM: a last snapshot if wanted, then the cluster is left: other nodes take over
  // what this one leads, clients get the answers to what they have sent and are dismissed, and the
  // cluster is told. What was acknowledged is made durable, and the process ends. `failed` is
  // called instead if the disk fails or the stop is called off, and all goes on: so all that may
  // fail stands before clients are dismissed. While a stop is under way another request joins it.
  void shutdown(const Shutdown& how, std::function<void()> failed);

  [[nodiscard]] bool is_stopping() const { return stopping_; }

  // The stop can't be called off any more.
  [[nodiscard]] bool is_leaving() const { return is_leaving_; }

  // Nothing is executed any more.
  [[nodiscard]] bool is_sealed() const { return sealed_; }

  // SHUTDOWN ABORT: false if there is nothing to abort.
  bool abort_shutdown();

  // Ends the process without any of what shutdown() does first.
  void stop_now(int exit_status);

  // Loading begins: what the cluster wants to know of it.
  void prepare(persistence::Recovery::Options& recovery);

  // Loading is over.
  void data_is_ready();

  // The log has acknowledged more.
  void release_replies();

 private:
  [[nodiscard]] store::KeyWaiters* key_waiters();
  [[nodiscard]] std::optional<int64_t> known_time_us();
  void look_for_cluster();
  void look_for_merge();
  void share_data();
  void tell_ready();
  void go_on();
  void tell_stop_failed();
  void leave(bool now);
  void dismiss_clients();
  void say_good_bye();
  void end();
  void seal();
  [[nodiscard]] bool may_change_data() const;
  // Everything that the loop does ends with it: turns and timers alike.
  void note_turn();
  void tick();  // `hz` times a second: rates, timeouts, memory peak
  void note_memory();
  void expire_slice();

  Env env_;
  Host& host_;
  NodeEdge& edge_;
  Settings& settings_;
  member::Member* cluster_;
  bool is_newcomer_;
  Log log_;
  int64_t now_us_ = 0;
  int64_t data_time_ms_ = 0;
  bool knows_time_ = false;
  store::Store store_;
  command::CommandTable commands_;
  Dispatcher dispatcher_;
  NodeStats stats_;
  CommandLogs command_logs_;
  LatencyMonitor latency_;
  store::Outbox outbox_;
  KeyExpiry key_expiry_{{.env = env_,
                         .store = store_,
                         .stats = stats_,
                         .outbox = outbox_,
                         .owns = [this](DbIndex db) { return owns(db); }}};
  MemoryLimit memory_limit_{*this};
  ClientMemory client_memory_{*this};
  Defragmentation defragmentation_{*this};
  uint64_t next_second_ns_ = 0;
  Durability durability_;
  Replies replies_{*this};
  PubSub pubsub_;
  Notifications notifications_;
  Waiting waiting_;
  Tracking tracking_{*this};
  Rights rights_{*this};
  Scripts scripts_{*this};
  Functions functions_{*this};
  ClusterReplies cluster_replies_;
  std::unique_ptr<MapWatch> map_watch_;
  std::unique_ptr<SharedData> shared_data_;  // null: the node runs alone
  bool serves_shared_data_ = false;
  bool has_loaded_ = false;
  bool is_merging_ = false;
  command::DataSettings data_settings_;
  std::string run_id_;
  std::string node_id_;
  int64_t started_at_s_ = 0;
  uint64_t startup_memory_ = 0;

  Clients clients_{*this};
  CommandBatches command_batches_{*this};
  ClientPause client_pause_{*this};
  FormationGate formation_gate_{*this, cluster_ != nullptr};
  uint64_t last_turn_cpu_ns_ = 0;
  bool in_turn_ = false;
  bool stopping_ = false;
  std::vector<std::function<void()>> on_stop_failed_;
  bool abort_stop_ = false;
  bool gives_partitions_ = false;  // on the way out, and may still stay
  bool is_leaving_ = false;
  bool sealed_ = false;
  std::unique_ptr<Replicaof> replica_;
  std::unique_ptr<Jobs> jobs_;
  HotKeys hot_keys_;
  std::unique_ptr<Tracer> tracer_;
  std::unique_ptr<Recorder> recorder_;
  int64_t turn_began_us_ = 0;
};

}  // namespace quoris::server
