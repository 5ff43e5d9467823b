#include "sim/machine.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "base/assert.h"
#include "base/fault_point.h"
#include "cluster/control/identity/directory_trust.h"
#include "cluster/control/identity/set_aside.h"
#include "cluster/member/busy_nodes.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/primary_rack.h"
#include "cluster/topology/split_policy.h"
#include "config/map_settings.h"
#include "monitoring/status_report.h"
#include "sentinel/sentinel.h"
#include "server/settings/versions.h"
#include "sim/cluster_looks.h"
#include "sim/heap_model.h"
#include "sim/world.h"
#include "switchover/failover.h"

namespace quoris::sim {

namespace {

// From the power to the process.
constexpr uint64_t kBootUs = 500'000;

// What a look at the clock costs the process: with two looks per command a node does some
// 20,000 commands a second, and a snapshot of some hundred keys takes several slices.
constexpr uint64_t kCostOfLookUs = 20;

// A disk that is well: an fsync of half a millisecond, now and then much more.
constexpr uint64_t kDiskFastUs = 100;
constexpr uint64_t kDiskHiccupUs = 30'000;
constexpr uint64_t kHiccupsPermille = 5;

// What remains when somebody has set the clock right: it is less than what drift makes of it.
constexpr int64_t kClockErrorUs = 100'000;

// Small limits, so that Raft's log is compacted every now and then.
constexpr uint64_t kRaftLogBytes = 16UL * 1024;
constexpr uint64_t kRaftEntriesKept = 32;
constexpr const char* kClusterName = "orchard";
constexpr const char* kClusterSecret = "how do you like them apples";

// Random numbers of a machine: streams of their own for the process and for the hardware.
constexpr uint64_t kProcessStream = 0;
constexpr uint64_t kHardwareStream = 1;
constexpr uint64_t kStreams = 2;

}  // namespace

Machine::Machine(World& world, Options options)
    : world_(world),
      options_(std::move(options)),
      rng_(options_.seed, kStreams * options_.index + kProcessStream),
      hardware_(options_.seed, kStreams * options_.index + kHardwareStream),
      clock_(world.queue()),
      timers_(world.queue(), clock_),
      loop_(world.queue(), clock_),
      disk_(timers_),
      host_(world.network().add_host(options_.address, loop_)) {
  facts_.on_cpu_clock = [this] {
    for (Observer* observer : world_.observers()) observer->on_cpu_clock(*this);
  };
  clock_.set_cost_of_look(kCostOfLookUs);
  facts_.more_heap_bytes = [this] {
    return life_ && life_->node ? modeled_heap_bytes(*life_->node) : 0;
  };
  timers_.set_coalesces_ticks(world.options().coalesces_ticks);
  timers_.set_after_fired([this] { loop_.wake(); });
  loop_.set_after_turn([this] { after_turn(); });
  disk_.set_watcher(this);
  disk_.set_latency([this] {
    const bool hiccup = hardware_.chance(kHiccupsPermille);
    const uint64_t usual_us = world_.options().disk_latency_us;
    return disk_slower_us_ + (hiccup ? hardware_.between(usual_us, kDiskHiccupUs)
                                     : hardware_.between(kDiskFastUs, usual_us));
  });
}

Machine::~Machine() { end_life(); }

void Machine::cache_parts() {
  parts_ = {};
  if (!life_ || is_hidden_) return;
  parts_.node = &*life_->node;
  parts_.member = life_->member.get();
  if (parts_.member != nullptr) parts_.control = &parts_.member->control();
}

void Machine::end_life() {
  parts_ = {};
  life_.reset();
}

std::string Machine::name() const { return fmt::format("node {}", options_.index + 1); }

// --- its life ------------------------------------------------------------------------------------

void Machine::start_after(uint64_t delay_us) {
  world_.queue().cancel(start_event_);
  start_event_ = world_.queue().schedule(delay_us, [this] {
    if (state_ == State::idle && is_deployed_ && !is_kept_down_) start();
  });
}

void Machine::let_start() {
  is_kept_down_ = false;
  if (state_ == State::idle) start_soon();
}

void Machine::set_flag(const std::string& name, const std::string& value) {
  std::erase_if(options_.settings, [&name](const auto& flag) { return flag.first == name; });
  options_.settings.emplace_back(name, value);
}

void Machine::start() {
  QUORIS_ASSERT(state_ == State::idle && is_deployed_);
  world_.queue().cancel(start_event_);
  state_ = State::running;
  ++lives_;
  is_ready_ = false;
  if (std::exchange(has_rejoin_begun_, false)) {
    ++wipes_;
    expects_rejoin_ = false;
  }
  note(ProcessEvent::started);
  auto life = std::make_unique<Life>();
  for (const auto& [name, value] : options_.settings) {
    const Status applied = life->settings.apply({.name = name,
                                                 .words = {value},
                                                 .source = server::SettingSource::flag,
                                                 .where = "--" + name});
    QUORIS_ASSERT(applied.has_value());
  }
  life->mode = control::marked_start_mode(disk_, kDirectory, std::exchange(next_start_, {}));
  auto directory =
      control::open_data_directory(disk_, rng_, kDirectory, life->mode.is_quarantine());
  if (state_ == State::off) return;
  if (!directory) return fail_start(directory.error());
  life->directory = std::move(directory).value();
  if (options_.is_in_cluster) {
    const Status opened = open_member(*life);
    if (state_ == State::off) return;
    if (!opened) return fail_start(opened.error());
  }
  life->node.emplace(
      server::Node::Parts{.env = {.clock = clock_, .rng = rng_, .timers = timers_, .disk = disk_},
                          .host = facts_,
                          .log_sink = *this,
                          .edge = *this,
                          .settings = life->settings,
                          .directory = life->directory.get(),
                          .cluster = life->member.get()});
  life_ = std::move(life);
  cache_parts();
  life_->node->storage().outbox().add_listener(*this);
  world_.network().listen(host_, kClientPort, life_->node->connections().clients());
  loop_.set_turn_handler(this);
  Status restored = life_->node->modules().failover->restore_role();
  if (restored) restored = life_->node->restore_users();
  if (state_ == State::off) return;
  if (!restored) return fail_start(restored.error());
  life_->node->start();
  if (life_->member != nullptr) {
    world_.network().listen(host_, kClusterPort, life_->member->acceptor());
    if (life_->node->runtime().values().sentinel_port != 0) {
      world_.network().listen(host_, kSentinelPort, life_->node->modules().sentinel->port);
    }
    life_->member->start();
  }
  loop_.wake();
}

Status Machine::open_member(Life& life) {
  life.settings.enter_cluster(kClientPort, kClusterPort);
  control::Options options;
  options.raft.entries_kept = kRaftEntriesKept;
  options.log_bytes_min = kRaftLogBytes;
  if (world_.options().lacks_numbers) options.free_numbers_min = topology::kNodeNumberMax;
  life.release = installed_;
  const std::string_view program =
      installed_ != nullptr ? installed_->name : server::kQuorisVersion;
  member::StartConfig config = start_config(life.settings);
  config.token = (uint64_t{options_.index} << 32U) + lives_;
  config.mode = life.mode;
  config.is_doubtful = world_.shares_data() && control::is_doubtful_directory(*life.directory);
  config.is_unconfirmed = life.directory->is_unconfirmed();
  auto opened =
      member::Member::open({.env = {.clock = clock_, .rng = rng_, .timers = timers_, .disk = disk_},
                            .transport = world_.network().transport(host_),
                            .log = life.member_log.emplace(static_cast<LogSink&>(*this)),
                            .directory = kDirectory,
                            .identity = life.directory->identity().node_id,
                            .program = std::string(program),
                            .on_fatal = [this](const std::string& why) { on_fatal(why); }},
                           options, config);
  if (!opened) return opened.error();
  life.member = std::move(opened).value();
  if (installed_ != nullptr) {
    bus::LocalNode local = life.member->links().local();
    local.versions.max = installed_->bus_version;
    life.member->links().set_local(std::move(local));
  }
  return ok();
}

// A node that has been here before is told its addresses and nothing else.
member::StartConfig Machine::start_config(const server::Settings& settings) {
  member::StartConfig config;
  config.announce_host = options_.address;
  config.bind_host = options_.address;
  config.client_port = kClientPort;
  config.cluster_port = kClusterPort;
  if (const std::string& hosts = world_.options().hosts; !hosts.empty()) {
    config.announce_host = fmt::format("host-{}", hosts[options_.index % hosts.size()]);
    const auto map_port = [&](uint16_t inner) {
      const auto outer = static_cast<uint16_t>(inner + 1 + options_.index);
      world_.network().map_port({.host = config.announce_host, .port = outer}, host_, inner);
      return outer;
    };
    config.client_port = map_port(kClientPort);
    config.cluster_port = map_port(kClusterPort);
  }
  if (start_hook_) {
    start_hook_(settings, config);
    return config;
  }
  const auto kept = control::read_node_file(disk_, kDirectory);
  if (kept && *kept && ((*kept)->is_member() || !(*kept)->contacts.empty())) return config;
  config.cluster_name = kClusterName;
  config.secret = kClusterSecret;
  config.name = node_name();
  const std::string& racks = world_.options().racks;
  if (!racks.empty()) config.rack = racks.substr(options_.index % racks.size(), 1);
  config.seeds = world_.seeds_for(*this);
  // The founder says how many there are to be; the others take what there is.
  if (config.seeds.empty()) {
    (world_.options().is_growable ? config.capacity : config.partitions) =
        world_.options().partitions;
    config.replication_factor = world_.options().replication_factor;
    config.shares_data = world_.shares_data();
    if (config.shares_data && settings.is_given(topology::kBootstrapExpectSetting)) {
      config.settings = server::settings_to_found_with(settings);
      if (world_.options().nodes == 1 && settings.values().bootstrap_expect == 0) {
        config.settings.push_back({std::string(topology::kBootstrapExpectSetting), "1"});
      }
      // The operator who wipes a disk here never follows up with REMOVE FORCE.
      std::erase_if(config.settings, [&settings](const topology::Setting& setting) {
        return setting.name == topology::kOnDataLossSetting && !settings.is_given(setting.name);
      });
    } else {
      for (const auto name : {topology::kAutoSplitSetting, topology::kPrimaryRackSetting}) {
        if (!settings.is_given(name)) continue;
        config.settings.push_back(
            {.name = std::string(name),
             .value = server::format_setting(*server::find_setting(name), settings.values())});
      }
    }
    if (const KeyLayout& keys = world_.options().key_layout; keys.has_groups()) {
      config.settings.push_back({std::string(topology::kKeyGroupsSetting), keys.text()});
    }
  }
  return config;
}

void Machine::fail_start(const Error& error) {
  write(LogLevel::warning, "the start failed: " + error.message);
  on_load_failed(error);
  note(next_start_.is_quarantine() ? ProcessEvent::gave_up : ProcessEvent::start_failed);
  world_.queue().schedule(0, [this, life = lives_] {
    if (state_ != State::running || life != lives_) return;
    end_process();
    state_ = State::idle;
    start_after(kSupervisorUs);
  });
}

// The kernel closes what it had open, unless there is no kernel any more.
void Machine::end_process() {
  note_serving(false);
  if (state_ == State::paused) {
    loop_.resume();
    timers_.resume();
  }
  world_.network().stop_listening(host_);
  world_.network().still(host_, false);
  loop_.set_turn_handler(nullptr);
  end_life();
  timers_.cancel_all();
  loop_.clear();
  disk_.kill();
  armed_ = Armed::nothing;
  is_ready_ = false;
}

void Machine::kill() {
  if (state_ != State::running && state_ != State::paused) return;
  note(ProcessEvent::killed);
  end_process();
  state_ = State::idle;
}

// It changes nothing from here on: as if it had died within this very call.
void Machine::kill_within_turn() {
  world_.network().still(host_, true);
  loop_.pause();
  timers_.pause();
  note_serving(false);
  state_ = State::paused;
  world_.queue().schedule(0, [this] { kill(); });
}

void Machine::crash() {
  if (state_ != State::running) return;
  member()->busy().accuse_of_failure();
  armed_ = Armed::nothing;
  disk_.stop_after(0);
  kill_within_turn();
}

void Machine::cut_power() {
  // One that has left since a fault aimed at it is in store, and nobody would switch it on.
  if (!is_deployed_ || state_ == State::off) return;
  note(ProcessEvent::power_cut);
  note_serving(false);
  world_.queue().cancel(start_event_);
  world_.network().power_off(host_);
  disk_.stop_after(0);
  loop_.pause();
  timers_.pause();
  state_ = State::off;
  world_.queue().schedule(0, [this] {
    end_process();
    loop_.resume();
    timers_.resume();
    disk_.crash(hardware_);
  });
}

void Machine::power_on() {
  QUORIS_ASSERT(state_ == State::off);
  world_.network().power_on(host_);
  state_ = State::idle;
  start_after(kBootUs);
}

void Machine::pause() {
  if (state_ != State::running) return;
  note(ProcessEvent::paused);
  note_serving(false);
  loop_.pause();
  timers_.pause();
  state_ = State::paused;
}

void Machine::resume() {
  if (state_ != State::paused) return;
  state_ = State::running;
  note(ProcessEvent::resumed);
  if (is_ready_) note_serving(true);
  timers_.resume();
  loop_.resume();
}

// A process that has no log any more has to be started again: the operator sees to that.
void Machine::heal() {
  if (!is_deployed_) return;
  disarm();
  disk_.heal();
  slow_disk_down(0);
  clock_.set_drift_ppm(0);
  const int64_t error_us = clock_.wall_error_us();
  if (std::abs(error_us) > kClockErrorUs) clock_.jump_wall_us(-error_us);
  resume();
  if (has_lost_its_log()) kill();
  if (state_ == State::off) power_on();
  if (state_ == State::idle) start_after(kBootUs);
}

void Machine::stop_cleanly() {
  if (state_ != State::running || !life_) return;
  loop_.defer([this] {
    // The disk may be in the way of a clean end; then there is another one.
    life_->node->shutdown({},
                          [this] { life_->node->shutdown({.save = {}, .force = true}, [] {}); });
  });
}

// --- its place in the cluster --------------------------------------------------------------------

void Machine::deploy() {
  QUORIS_ASSERT(!is_deployed_ && state_ == State::idle);
  is_deployed_ = true;
  ++deployments_;
  start_soon();
}

void Machine::retire() {
  if (!is_deployed_) return;
  if (state_ == State::off) world_.network().power_on(host_);
  kill();
  state_ = State::idle;
  wipe();
  is_deployed_ = false;
  is_kept_down_ = false;
}

void Machine::wipe() {
  QUORIS_ASSERT(state_ == State::idle);
  world_.queue().cancel(start_event_);
  disk_.wipe();
  disk_.heal();
  next_start_ = {};
  expects_rejoin_ = false;
  has_rejoin_begun_ = false;
  ++wipes_;
  installed_ = nullptr;
  is_second_founder_ = false;
  is_hidden_ = false;
  cache_parts();
  is_leaving_ = false;
}

void Machine::post(std::function<void(control::Control&)> call) {
  if (control() == nullptr) return;
  loop_.defer([this, call = std::move(call)] {
    if (control() != nullptr) call(*control());
  });
}

void Machine::run_unmetered(const std::function<void()>& reader) {
  const uint64_t cost_us = clock_.cost_of_look();
  clock_.set_cost_of_look(0);
  reader();
  clock_.set_cost_of_look(cost_us);
}

std::string Machine::status() {
  std::string text;
  run_unmetered([&] { text = server::status_text(life_->node->modules(), nullptr); });
  return text;
}

bool Machine::has_lost_its_log() const {
  if (!life_ || life_->member == nullptr) return false;
  const raft::Raft* raft = life_->member->control().raft();
  return raft != nullptr && raft->role() == raft::Role::stopped;
}

std::string Machine::node_name() const {
  if (deployments_ <= 1) return fmt::format("n{}", options_.index + 1);
  return fmt::format("n{}-{}", options_.index + 1, deployments_);
}

void Machine::cut_power_after_steps(uint64_t steps) {
  armed_ = Armed::power;
  disk_.stop_after(steps);
}

void Machine::kill_after_steps(uint64_t steps) {
  armed_ = Armed::kill;
  disk_.stop_after(steps);
}

void Machine::disarm() {
  if (std::exchange(armed_, Armed::nothing) != Armed::nothing) {
    disk_.stop_after(SimDisk::kUnlimited);
  }
}

void Machine::on_disk_stopped() {
  if (state_ == State::off) return;
  switch (std::exchange(armed_, Armed::nothing)) {
    case Armed::power:
      return cut_power();
    case Armed::kill:
      return kill_within_turn();
    case Armed::nothing:
      return;
  }
}

// --- NodeEdge ------------------------------------------------------------------------------------

void Machine::on_load_failed(const Error& error) {
  if (!expects_rejoin_ || !control::is_curable_by_rejoin(disk_, kDirectory, error)) return;
  next_start_ = {.kind = control::StartMode::Kind::damaged, .cause = error.message};
}

void Machine::stop(int exit_status) {
  if (next_start_.is_quarantine()) return end_soon(ProcessEvent::gave_up);
  end_soon(exit_status == 0 ? ProcessEvent::stopped : ProcessEvent::start_failed);
}

void Machine::end_soon(ProcessEvent event) {
  note(event);
  const bool is_gone = is_leaving_ && event == ProcessEvent::gave_up;
  world_.queue().schedule(0, [this, life = lives_, is_gone] {
    if (state_ == State::off || state_ == State::idle || life != lives_) return;
    end_process();
    state_ = State::idle;
    if (is_gone) return retire();
    start_after(kSupervisorUs);
  });
}

Status Machine::replace_file(const std::string& /*path*/, std::string_view /*content*/) {
  return Error{Errc::unsupported, "there is no config file in a simulation"};
}

Transport* Machine::transport() { return &world_.network().transport(host_); }

Result<std::string> Machine::read_file(const std::string& /*path*/) {
  return Error{Errc::not_found, "there is no config file in a simulation"};
}

Status Machine::apply_setting(std::string_view /*name*/, const server::SettingValues& /*values*/) {
  return ok();
}

// --- TurnHandler ---------------------------------------------------------------------------------

void Machine::on_fatal(const std::string& why) {
  write(LogLevel::warning, "this node is shutting down: " + why);
  if (const std::optional<control::StartMode>& next = life_->member->control().next_start()) {
    has_rejoin_begun_ = !next->is_quarantine();
    if (expects_rejoin_ || next->kind == control::StartMode::Kind::forgotten) next_start_ = *next;
  }
  end_soon(ProcessEvent::gave_up);
}

void Machine::run_long_script(const LongScript& script) {
  if (is_serving() && member() != nullptr && !life_->script) life_->script = script;
}

// The node's timers wake the loop often enough.
bool Machine::breathe_in_script() {
  if (!life_->script) return false;
  member::Member& member = *life_->member;
  const uint64_t now_us = world_.now_us();
  const bool is_overdue = now_us >= life_->script->threshold_us;
  // As in ScriptRun::enforce_time_limits(), for a script that has written.
  const bool is_undone =
      is_overdue && now_us >= life_->script->failover_us && member.busy().can_fail_over();
  if (is_undone) QUORIS_REACHED("sim: an overdue script is undone and ended");
  if (is_undone || now_us >= life_->script->ends_us) {
    member.control().end_breath();
    member.busy().end_script();
    member.busy().end_request();
    life_->script.reset();
    return false;
  }
  member.busy().begin_request(life_->script->request);
  member.busy().note_script({.has_written = true, .is_past_threshold = is_overdue});
  member.begin_breath();
  member.run_turn();
  member.end_breath();
  // In a real process, control's timers fire only within a breath while a script runs.
  member.control().begin_breath();
  return true;
}

// One loop for both: a long command is played between two turns of the node.
void Machine::run_turn() {
  world_.note_turn(this);
  if (!breathe_in_script()) {
    if (life_->member != nullptr) life_->member->run_turn();
    life_->node->run_turn();
  }
  world_.note_turn(nullptr);
}

bool Machine::wants_turn() const {
  if (life_->script) return false;
  return life_->node->wants_turn() || (life_->member != nullptr && life_->member->wants_turn());
}

// --- what is seen of it --------------------------------------------------------------------------

void Machine::write(LogLevel level, std::string_view line) {
  for (Observer* observer : world_.observers()) observer->on_node_log(*this, level, line);
}

void Machine::on_batch(std::span<const store::Mutation> batch) {
  if (replicator_of(*this) != nullptr) {
    for (Observer* observer : world_.observers()) observer->on_batch(*this, batch);
  } else if (member() != nullptr && member()->map().shares_data()) {
    for (Observer* observer : world_.observers()) observer->on_early_batch(*this, batch);
  }
}

void Machine::on_disk_step(SimDisk::Operation operation, const std::string& path,
                           uint64_t /*offset*/, std::string_view bytes) {
  world_.note_disk_step(*this, operation, path, bytes);
}

void Machine::note(ProcessEvent event) { world_.note_process(*this, event); }

void Machine::after_turn() {
  if (!is_shown() || state_ != State::running) return;
  if (member() != nullptr && topology::is_forming(member()->map())) world_.note_forming();
  const server::Durability& durability = life_->node->storage().durability();
  if (!is_ready_ && durability.is_ready()) {
    is_ready_ = true;
    ready_at_us_ = clock_.now_us();
    late_syncs_seen_ = 0;
    note(ProcessEvent::ready);
  }
  if (is_ready_) note_serving(durability.log() == nullptr || is_log_well(*durability.log()));
  clock_.set_cost_of_look(0);
  for (Observer* observer : world_.observers()) observer->on_turn(*this);
  clock_.set_cost_of_look(kCostOfLookUs);
}

// It takes what it is given and acknowledges it: no fsync is late.
bool Machine::is_log_well(const persistence::AppendLog& log) {
  const persistence::LogFigures figures = log.figures();
  if (!figures.sync_in_flight) late_syncs_seen_ = figures.delayed_syncs;
  return log.accepts() && figures.delayed_syncs <= late_syncs_seen_;
}

void Machine::note_serving(bool serves) {
  const bool did = !serving_.empty() && serving_.back().to_us == Operation::kNotReturned;
  if (serves == did) return;
  const uint64_t now_us = clock_.now_us();
  if (did) {
    serving_.back().to_us = now_us;
  } else {
    serving_.push_back({.from_us = now_us});
  }
}

uint64_t Machine::served_since_us(uint64_t us) const {
  uint64_t left_us = us;
  for (auto span = serving_.rbegin(); span != serving_.rend(); ++span) {
    const uint64_t to_us = std::min(span->to_us, clock_.now_us());
    const uint64_t served_us = to_us - std::min(span->from_us, to_us);
    if (served_us >= left_us) return to_us - left_us;
    left_us -= served_us;
  }
  return 0;
}

}  // namespace quoris::sim
