// Machine: one simulated machine with a disk, a clock and a place on the network, and the database
// process that runs on it: a whole server::Node over its own data directory, and in a cluster the
// member::Member that makes it one.
//
// States: off (no power), idle (no process), running, paused (SIGSTOP). A process that ends by
// itself is started again a second later, as a supervisor would; one that was killed stays dead
// until somebody starts it. A machine may be in store (not deployed): nothing runs on it and its
// disk is empty, until it is wanted; it goes back there when its node has left the cluster.
// Invariants: a node is made and destroyed only in an event of its own, never inside a call of its
// own; from the moment of a power cut not a byte of it reaches disk or network, even when its turn
// goes on for the rest of the event. Who watches costs the process no time.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/rows/rows.h"
#include "cluster/control/control.h"
#include "cluster/member/contract/busy.h"
#include "cluster/member/member.h"
#include "node/node.h"
#include "persistence/data_directory.h"
#include "sim/env/sim_host.h"
#include "sim/env/sim_loop.h"
#include "sim/env/sim_network.h"
#include "sim/observer.h"
#include "sim/upgrade/releases.h"
#include "store/write/outbox.h"

namespace quoris::sim {

class World;

class Machine final : private server::NodeEdge,
                      private TurnHandler,
                      private LogSink,
                      private DiskWatcher,
                      private store::BatchListener {
 public:
  static constexpr uint16_t kClientPort = 6379;
  static constexpr uint16_t kClusterPort = 16379;
  static constexpr uint16_t kSentinelPort = 26379;  // open if `sentinel-port` is set
  static constexpr const char* kDirectory = "data";
  static constexpr uint64_t kSupervisorUs = 1'000'000;
  static constexpr size_t kKeyspaces = 1'000;  // more than there are machines
  // Of all nodes that share their data. The number of a database is added to it.
  static constexpr size_t kSharedKeyspace = size_t{1} << 40;

  enum class State : uint8_t { off, idle, running, paused };

  struct Options {
    size_t index = 0;
    std::string address;
    uint64_t seed = 0;
    std::vector<std::pair<std::string, std::string>> settings;  // as flags give them
    bool is_in_cluster = false;
  };

  Machine(World& world, Options options);
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;
  ~Machine() override;

  // --- its life ----------------------------------------------------------------------------------
  // REQUIRES: idle.
  void start();
  // kill -9. Harmless where no process runs.
  void kill();
  // A fatal signal in the middle of a turn. REQUIRES: member().
  void crash();
  // At once, from wherever it is called; harmless when it is off.
  void cut_power();
  // REQUIRES: off. The process starts by itself after the boot.
  void power_on();
  void pause();
  void resume();
  // SIGTERM: the process takes leave and ends; its supervisor starts it again. Harmless where none
  // runs.
  void stop_cleanly();

  // Later processes announce this older release; null: this build. A wipe installs this build.
  void install(const Release* release) { installed_ = release; }

  // Returns the release of the process, or null if there is none or it announces this build.
  [[nodiscard]] const Release* older_release() const { return life_ ? life_->release : nullptr; }

  // A script that holds the node's loop, by the times of the world.
  struct LongScript {
    uint64_t ends_us = 0;
    uint64_t threshold_us = 0;            // from then on it is past busy-reply-threshold
    uint64_t failover_us = 0;             // and past busy-failover-delay, which may end it
    member::RunningRequest request = {};  // which counts as running meanwhile
  };

  // Until the script ends the node makes no turns, and its member only breathes. The script changes
  // no data. Harmless where no member serves, or a script runs already.
  void run_long_script(const LongScript& script);

  [[nodiscard]] bool runs_long_script() const { return life_ && life_->script; }

  // --- its place in the cluster ------------------------------------------------------------------
  // It is taken out of the store and started. REQUIRES: it is not deployed.
  void deploy();
  // The process ends if there is one, the disk is emptied, and it is put into the store.
  void retire();
  // The disk is emptied; the next process is a newcomer of the same name. REQUIRES: idle.
  void wipe();

  // Until the disk is emptied again, only clients and peers see its process: node(), member() and
  // control() are null, and it never serves. Checkers assume one process for each node number.
  void hide() {
    is_hidden_ = true;
    cache_parts();
  }

  [[nodiscard]] bool is_hidden() const { return is_hidden_; }

  // As hide(). The process also gets no seeds, and so founds a second cluster.
  void start_without_seeds() {
    is_second_founder_ = true;
    hide();
  }

  [[nodiscard]] bool is_second_founder() const { return is_second_founder_; }

  using StartHook = std::function<void(const server::Settings&, member::StartConfig&)>;

  // The hook may change the cluster flags of each later process.
  void set_start_hook(StartHook hook) { start_hook_ = std::move(hook); }

  // Gives each later process this flag.
  void set_flag(const std::string& name, const std::string& value);

  // The hook is called before each iteration of the process's loop, and before each of its timers.
  void set_entry_hook(const std::function<void()>& hook) {
    loop_.set_before_iteration(hook);
    timers_.set_before_firing(hook);
  }

  // Its node is to leave the cluster: when the process ends because it was removed the machine is
  // retired.
  void expect_removal() { is_leaving_ = true; }

  // It was to leave, and stays after all.
  void expect_to_stay() { is_leaving_ = false; }

  // Behind the next turn of the process, if it is still the same one then. Only in a cluster.
  void post(std::function<void(control::Control&)> call);

  // REQUIRES: idle. As start(), in an event of its own.
  void start_soon() { start_after(0); }

  // From now on nobody starts a process here, its supervisor included; one that runs goes on.
  void keep_down() { is_kept_down_ = true; }

  // Its files were damaged or rolled back on purpose, so it may enter quarantine and rejoin once.
  // Otherwise damage fails the start, because a rejoin would hide the bug that caused it.
  void expect_rejoin() { expects_rejoin_ = true; }

  [[nodiscard]] bool expects_rejoin() const { return expects_rejoin_; }

  // A process starts, if there is none and the power is on.
  void let_start();

  // Brings it back from whatever state it is in; faults of its disk and clock end.
  void heal();

  // The power goes when the disk has done so many more steps; see SimDisk::stop_after.
  void cut_power_after_steps(uint64_t steps);
  // As above; the process dies instead.
  void kill_after_steps(uint64_t steps);
  void disarm();

  // Each job takes so much longer; 0: as usual.
  void slow_disk_down(uint64_t by_us) { disk_slower_us_ = by_us; }

  // --- looks -------------------------------------------------------------------------------------
  [[nodiscard]] size_t index() const { return options_.index; }

  [[nodiscard]] State state() const { return state_; }

  [[nodiscard]] bool is_serving() const { return state_ == State::running && is_ready_; }

  [[nodiscard]] bool is_kept_down() const { return is_kept_down_; }

  [[nodiscard]] HostId host() const { return host_; }

  // Null while no process runs.
  [[nodiscard]] server::Node* node() { return parts_.node; }

  // Null while no process runs, and where there is no cluster.
  [[nodiscard]] member::Member* member() { return parts_.member; }

  // Its control; null as above.
  [[nodiscard]] control::Control* control() { return parts_.control; }

  // What `look` tells of it, looked at from outside. REQUIRES: there is one.
  template <class Look>
  [[nodiscard]] auto observe(Look look) {
    const uint64_t cost_us = clock_.cost_of_look();
    clock_.set_cost_of_look(0);
    auto seen = look(life_->member->control());
    clock_.set_cost_of_look(cost_us);
    return seen;
  }

  // What the node answers to STATUS, to somebody who may see all. REQUIRES: node().
  [[nodiscard]] std::string status();

  [[nodiscard]] bool is_deployed() const { return is_deployed_; }

  [[nodiscard]] bool is_leaving() const { return is_leaving_; }

  // A running process that has no part in the cluster's log any more.
  [[nodiscard]] bool has_lost_its_log() const;

  // Neither was its disk ever emptied nor was it retired.
  [[nodiscard]] bool is_first_of_its_name() const { return wipes_ == 0; }

  // As --node-id has it: the same until the machine is retired.
  [[nodiscard]] std::string node_name() const;

  // What its data is compared with: another one when the disk was emptied.
  [[nodiscard]] size_t keyspace() const { return options_.index + wipes_ * kKeyspaces; }

  [[nodiscard]] static size_t index_of_keyspace(size_t keyspace) { return keyspace % kKeyspaces; }

  [[nodiscard]] SimDisk& disk() { return disk_; }

  [[nodiscard]] SimClock& clock() { return clock_; }

  // How many processes there were.
  [[nodiscard]] uint64_t lives() const { return lives_; }

  // "node 2".
  [[nodiscard]] std::string name() const;

  // Since when it has been serving for `us` in all, up to now, with a log that takes and
  // acknowledges what it is given: what was acknowledged before it had that much time to become
  // durable.
  [[nodiscard]] uint64_t served_since_us(uint64_t us) const;

  // The first microsecond of the life that runs or ran last.
  [[nodiscard]] uint64_t ready_at_us() const { return ready_at_us_; }

 private:
  struct Life {
    server::Settings settings{server::command_table()};
    std::unique_ptr<persistence::DataDirectory> directory;
    std::optional<Log> member_log;
    std::unique_ptr<member::Member> member;  // null: there is no cluster
    std::optional<server::Node> node;
    std::optional<LongScript> script;
    const Release* release = nullptr;
    control::StartMode mode;
  };

  // Checkers ask for these dozens of times after each turn.
  struct CachedParts {
    server::Node* node = nullptr;
    member::Member* member = nullptr;
    control::Control* control = nullptr;
  };

  enum class Armed : uint8_t { nothing, power, kill };

  // --- NodeEdge ----------------------------------------------------------------------------------
  void stop(int exit_status) override;
  void on_load_failed(const Error& error) override;
  Status replace_file(const std::string& path, std::string_view content) override;
  Result<std::string> read_file(const std::string& path) override;
  Status apply_setting(std::string_view name, const server::SettingValues& values) override;

  void sleep_us(uint64_t microseconds) override { clock_.spend_us(microseconds); }

  [[nodiscard]] Transport* transport() override;
  void run_unmetered(const std::function<void()>& reader) override;

  // --- TurnHandler -------------------------------------------------------------------------------
  void run_turn() override;
  [[nodiscard]] bool wants_turn() const override;

  // --- store::BatchListener ----------------------------------------------------------------------
  void on_batch(std::span<const store::Mutation> batch) override;

  void on_turn_end() override {}

  // --- LogSink, DiskWatcher ----------------------------------------------------------------------
  void write(LogLevel level, std::string_view line) override;
  void on_disk_step(SimDisk::Operation operation, const std::string& path, uint64_t offset,
                    std::string_view bytes) override;
  void on_disk_stopped() override;

  [[nodiscard]] bool is_shown() const { return parts_.node != nullptr; }

  void cache_parts();
  void end_life();

  void fail_start(const Error& error);
  [[nodiscard]] Status open_member(Life& life);
  [[nodiscard]] member::StartConfig start_config(const server::Settings& settings);
  void on_fatal(const std::string& why);
  void end_process();
  void kill_within_turn();
  void end_soon(ProcessEvent event);
  // Returns false if no long script runs any more.
  [[nodiscard]] bool breathe_in_script();
  void after_turn();
  void start_after(uint64_t delay_us);
  void note(ProcessEvent event);
  [[nodiscard]] bool is_log_well(const persistence::AppendLog& log);
  void note_serving(bool serves);

  World& world_;
  Options options_;
  SimRng rng_;       // the process's
  SimRng hardware_;  // latencies, what a power cut leaves
  SimClock clock_;
  SimTimers timers_;
  SimLoop loop_;
  SimDisk disk_;
  SimHost facts_;
  HostId host_{0};
  State state_ = State::idle;
  Armed armed_ = Armed::nothing;
  const Release* installed_ = nullptr;
  StartHook start_hook_;
  std::unique_ptr<Life> life_;
  CachedParts parts_;  // follows life_ and is_hidden_
  uint64_t lives_ = 0;
  bool is_ready_ = false;
  uint64_t ready_at_us_ = 0;
  EventId start_event_{0};
  uint64_t disk_slower_us_ = 0;
  uint64_t late_syncs_seen_ = 0;
  bool is_deployed_ = false;
  bool is_leaving_ = false;
  bool is_kept_down_ = false;
  bool is_second_founder_ = false;
  bool is_hidden_ = false;
  size_t deployments_ = 0;
  size_t wipes_ = 0;
  control::StartMode next_start_;
  bool expects_rejoin_ = false;
  bool has_rejoin_begun_ = false;

  struct Span {
    uint64_t from_us = 0;
    uint64_t to_us = Operation::kNotReturned;  // that: it goes on
  };

  std::vector<Span> serving_;
};

}  // namespace quoris::sim
