// Scenario: the cluster follows a simulated Redis that keeps appending to a few logs.
//
// While it follows, each log is a prefix of the source's (nothing twice, nothing skipped), a key
// that was read is never missing, no full copy is made without need, and the link of a node that is
// down is taken over. Then either the cluster must catch up after the last fault, or the operator
// sends REPLICAOF NO ONE while faults and the source go on, and overwrites the logs: those values
// must stay. Before that, the logs together must show one moment of the source.
//
// The source also works across slots. It passes a baton from key to key and appends to it, so that
// a command out of order leaves a wrong value for good. It sets a pair of keys in one MULTI, and
// readers must find them equal.
//
// At a primary, each command of the source is one change together with the partition's marker, and
// none takes effect once that node knows that the link has ended, except a transaction that held
// its locks before.
#include "sites/replicaof/replicaof.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/text.h"
#include "cluster/control/control.h"
#include "command/errors.h"
#include "server/runtime/source_setting.h"
#include "sim/clients/scripted_client.h"
#include "sim/clients/sim_source.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/scenario.h"
#include "store/link_marker_key.h"

namespace quoris::sim {

namespace {

class Replicaof final : public Scenario {
 public:
  explicit Replicaof(const Context& context)
      : Scenario(context),
        rng_(context.world.rng_for("replicaof")),
        source_(context.world),
        operator_(context.world),
        reader_(context.world) {
    for (ScriptedClient* client : {&operator_, &reader_}) {
      client->set_setup({{"CONSISTENCY", "QUORUM"}});
    }
    for (size_t i = 0; i < kLogs; ++i) source_.keys[log_key(i)] = "0";
    for (size_t i = 0; i < kConstants; ++i) source_.keys[constant_key(i)] = "x";
    source_.keys[baton_key(baton_)] = "0";
    cross_slot_permille_ = rng_.chance(200) ? 0 : 50 + static_cast<uint32_t>(rng_.below(500));
  }

  [[nodiscard]] std::string_view name() const override { return "replicaof"; }

  void start() override {
    const uint64_t quiet_us = context().options.quiet_at_us();
    if (rng_.chance(600)) {
      switch_from_us_ = quiet_us / 4 + rng_.below(quiet_us / 2);
      operator_.after(quiet_us, [this] { end_link(); });
    }
    operator_.after(rng_.below(quiet_us / 8), [this] { follow(); });
    write_at_source();
    read();
  }

  void audit() override {
    if (source_.needless_copies() > 0 &&
        !excuse_if(context().losses.allowed() > 0, Excuse::replicaof_full_sync)) {
      complain("the cluster made a full copy although it could have continued the stream");
    }
    if (phase_ == Phase::following) await_catch_up(kCatchUpTries);
    for (size_t i = 0; i < kLogs && phase_ == Phase::switched; ++i) {
      reader_.send_until_ok({{"GET", log_key(i)}},
                            [this, i](const Replies& replies) { check_log(i, replies[0]); });
    }
  }

  [[nodiscard]] bool is_idle() const override {
    return operator_.is_idle() && reader_.is_idle() && !is_catching_up_;
  }

 private:
  static constexpr size_t kLogs = 8;
  static constexpr size_t kConstants = 24;
  static constexpr size_t kBatons = 6;
  static constexpr uint64_t kWritePauseMaxUs = 40'000;
  static constexpr uint64_t kBurstPauseMaxUs = 1'500;
  static constexpr uint64_t kBurstUs = 100'000;
  static constexpr uint64_t kReadPauseMaxUs = 100'000;
  static constexpr uint64_t kRetryUs = 200'000;
  static constexpr uint64_t kStepsPerLease = 40;
  static constexpr uint64_t kStepsPerDrop = 300;
  static constexpr uint64_t kLookUs = 50'000;
  static constexpr uint64_t kTakeoverUs = 2'000'000;
  static constexpr int kBurstsMax = 4;
  static constexpr int kFullSyncPolls = 1'000;
  static constexpr uint64_t kFullSyncPollUs = 1'000;
  static constexpr int kCatchUpTries = 75;
  static constexpr std::string_view kClientValue = "written after the switch";

  enum class Phase : uint8_t { before, following, switching, switched };

  using Primary = std::tuple<size_t, PartitionIndex, Epoch>;  // the first is the machine

  struct Write {
    uint64_t step = 0;
    std::string key = {};

    auto operator<=>(const Write&) const = default;
  };

  // As one machine sees the link.
  struct Orphaned {
    uint64_t looked_us = 0;
    uint64_t since_us = 0;  // it should have taken the link over from then on
  };

  [[nodiscard]] static std::string log_key(size_t index) { return fmt::format("log:{}", index); }

  [[nodiscard]] static std::string baton_key(size_t index) {
    return fmt::format("baton:{}", index);
  }

  // These sort last, so a full copy leaves them missing for longest.
  [[nodiscard]] static std::string constant_key(size_t index) {
    return fmt::format("unchanged:{}", index);
  }

  // --- the source
  void write_at_source() {
    if (is_finished()) return persist_lease();
    if (rng_.chance(cross_slot_permille_)) {
      write_across_slots();
    } else {
      append(rng_.chance(200) ? baton_key(baton_) : log_key(rng_.below(kLogs)));
    }
    written_us_.resize(steps_ + 1, world().now_us());
    if (rng_.below(kStepsPerLease) == 0) {
      // By the cluster's clock the key has expired long before the source keeps it.
      persist_lease();
      lease_ = fmt::format("lease:{}", steps_);
      source_.keys[lease_] = "x";
      source_.propagate({"SET", lease_, "x", "PXAT", "2"});
    }
    if (!is_quiet_ && rng_.below(kStepsPerDrop) == 0) source_.drop_replicas(rng_.below(3) == 0);
    // In a burst, commands are in flight when an earlier one fails or the link ends.
    const bool is_burst = world().now_us() < burst_until_us_ || rng_.chance(300);
    reader_.after(rng_.below(is_burst ? kBurstPauseMaxUs : kWritePauseMaxUs),
                  [this] { write_at_source(); });
  }

  void append(const std::string& key) {
    const std::string entry = fmt::format(",{}", ++steps_);
    source_.keys[key] += entry;
    source_.propagate({"APPEND", key, entry});
  }

  // Moves the baton in `keys` only. Returns its old key.
  std::string pass_baton() {
    std::string from = baton_key(baton_);
    baton_ = (baton_ + 1 + rng_.below(kBatons - 1)) % kBatons;
    source_.keys[baton_key(baton_)] = source_.keys.extract(from).mapped();
    return from;
  }

  void write_across_slots() {
    const uint64_t kind = rng_.below(16);
    if (kind < 4) {
      const std::string from = pass_baton();
      return source_.propagate({"RENAME", from, baton_key(baton_)});
    }
    source_.propagate({"MULTI"});
    if (kind < 7) {
      const std::string value = std::to_string(++steps_);
      for (const char* const key : {"pair:a", "pair:b"}) {
        source_.keys[key] = value;
        source_.propagate({"SET", key, value});
      }
    } else if (kind < 9) {
      write_in_second_database(kind == 8 && rng_.chance(300));
    } else {
      for (uint64_t i = 2 + rng_.below(3); i > 0; --i) append(log_key(rng_.below(kLogs)));
    }
    source_.propagate({"EXEC"});
  }

  // The baton ends in database 0, which is the only one in the source's snapshots.
  void write_in_second_database(bool flushes) {
    const std::string from = pass_baton();
    const std::string to = baton_key(baton_);
    source_.propagate({"COPY", from, to, "DB", "1"});
    source_.propagate({"DEL", from});
    source_.propagate({"SELECT", "1"});
    append(to);
    source_.propagate({"MOVE", to, "0"});
    if (flushes) source_.propagate({"FLUSHDB"});
    source_.propagate({"SELECT", "0"});
  }

  void persist_lease() {
    if (!lease_.empty()) source_.propagate({"PERSIST", lease_});
  }

  // --- the operator
  void follow() {
    if (is_finished() || phase_ != Phase::before) return;
    const Words command{"REPLICAOF", std::string(SimSource::kAddress),
                        std::to_string(SimSource::kPort), "FORCE"};
    operator_.send({command}, [this](const Replies& replies) {
      // A node may read such a command at any later time, and then rightly follows the source.
      const std::string_view code = replies[0].code();
      may_follow_again_ = may_follow_again_ || code == "TIMEOUT" || code == "CLOSED";
      if (!replies[0].is_ok()) return retry([this] { follow(); });
      phase_ = Phase::following;
      // The first snapshot is loaded as it arrives, which takes much longer than a staged one.
      if (context().options.is_search && !may_follow_again_ &&
          world().rng_for("replicaof early switch").chance(100)) {
        phase_ = Phase::switching;
        switch_during_full_sync(kFullSyncPolls);
      }
    });
  }

  void retry(std::function<void()> again) {
    operator_.reconnect();
    operator_.after(kRetryUs, std::move(again));
  }

  // The worst moment for the switch is while the link's node is in trouble.
  void on_fault(const FaultEvent& fault) override {
    const bool is_due = switch_from_us_ && world().now_us() >= *switch_from_us_;
    if (!is_due || !fault.begins || source_.replica() != fault.node) return;
    operator_.after(rng_.below(kRetryUs), [this] { end_link(); });
  }

  void on_quiet() override { is_quiet_ = true; }

  void end_link() {
    if (phase_ != Phase::following || may_follow_again_ || is_finished()) return;
    phase_ = Phase::switching;
    if (!context().options.is_search || !world().rng_for("replicaof switch").chance(400)) {
      return begin_burst_and_switch(kBurstsMax);
    }
    source_.drop_replicas(true);
    switch_during_full_sync(kFullSyncPolls);
  }

  // The switch is sent as soon as a read gets -LOADING.
  void switch_during_full_sync(int polls_left) {
    operator_.send({{"GET", constant_key(0)}}, [this, polls_left](const Replies& replies) {
      has_seen_loading_ = replies[0].value.text == command::errors::kCopyingSource;
      if (polls_left == 0 || is_finished() || !replies[0].is_ok()) return send_no_one(kBurstsMax);
      operator_.after(kFullSyncPollUs,
                      [this, polls_left] { switch_during_full_sync(polls_left - 1); });
    });
  }

  void begin_burst_and_switch(int bursts_left) {
    if (bursts_left > 0) burst_until_us_ = world().now_us() + kWritePauseMaxUs + kBurstUs;
    operator_.after(kWritePauseMaxUs, [this, bursts_left] { send_no_one(bursts_left - 1); });
  }

  void send_no_one(int bursts_left) {
    if (is_finished()) return;
    operator_.send({{"REPLICAOF", "NO", "ONE"}}, [this, bursts_left](const Replies& replies) {
      if (!replies[0].is_ok()) {
        return retry([this, bursts_left] { begin_burst_and_switch(bursts_left); });
      }
      phase_ = Phase::switched;
      if (!context().options.is_search) return overwrite(0);
      read_promoted_logs();
    });
  }

  void read_promoted_logs() {
    if (is_finished()) return;
    std::vector<Words> reads;
    reads.reserve(kLogs);
    for (size_t i = 0; i < kLogs; ++i) reads.push_back({"GET", log_key(i)});
    operator_.send(reads, [this](const Replies& replies) {
      if (!std::ranges::all_of(replies, &Reply::is_ok))
        return retry([this] { read_promoted_logs(); });
      check_one_moment(replies);
      overwrite(0);
    });
  }

  // Returns true if an allowed loss can have taken `missing`, but left a write to `kept_key` that
  // is no older. Partition 0 holds the commit records of transactions across partitions.
  [[nodiscard]] bool is_torn_by_loss(const Write& missing, const std::string& kept_key) {
    if (missing.step >= written_us_.size()) return false;
    const uint64_t since_us = written_us_[missing.step];
    const PartitionIndex own = final_partition_of(world(), missing.key);
    Losses& losses = context().losses;
    if (own == final_partition_of(world(), kept_key)) return losses.excuses_tear(own, since_us);
    const auto has_lost = [&](PartitionIndex partition) {
      return losses.excuses_period(partition, since_us, world().now_us(), Excuse::replicaof_torn);
    };
    return has_lost(own) || has_lost(PartitionIndex{0});
  }

  [[nodiscard]] static uint64_t step_of(std::string_view text) {
    return parse_uint64(text).value_or(0);
  }

  // The entries of all logs are numbered in the order in which the source wrote them.
  void check_one_moment(const Replies& logs) {
    Write newest;
    Write first_missing{.step = UINT64_MAX};
    for (size_t i = 0; i < kLogs; ++i) {
      const std::string_view have = logs[i].value.text;
      const std::string_view all = source_.keys[log_key(i)];
      newest = std::max(newest, {step_of(have.substr(have.rfind(',') + 1)), log_key(i)});
      if (have.size() >= all.size()) continue;
      const std::string_view rest = all.substr(have.size() + 1);
      first_missing =
          std::min(first_missing, {step_of(rest.substr(0, rest.find(','))), log_key(i)});
    }
    if (first_missing.step >= newest.step || is_torn_by_loss(first_missing, newest.key)) return;
    complain(fmt::format("the promoted cluster has the source's write {}, but lacks write {}",
                         newest.step, first_missing.step));
  }

  void overwrite(size_t log) {
    if (log == kLogs || is_finished()) return;
    const Words command{"SET", log_key(log), std::string(kClientValue)};
    operator_.send({command}, [this, log](const Replies& replies) {
      if (!replies[0].is_ok()) return retry([this, log] { overwrite(log); });
      overwritten_us_.push_back(replies[0].ended_us);
      overwrite(log + 1);
    });
  }

  // --- the primaries
  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override {
    const auto writes = [&](std::string_view prefix) {
      return std::ranges::any_of(batch, [&](const store::Mutation& mutation) {
        const bool is_write = mutation.kind == store::MutationKind::put_string ||
                              mutation.kind == store::MutationKind::append;
        return is_write && mutation.key.starts_with(prefix) && is_led_by(machine, mutation.db);
      });
    };
    const server::Replicaof& replica = machine.node()->modules().replicaof;
    if (writes(store::kLinkMarkerKey)) {
      if (replica.is_active() || server::source_in(machine.member()->map())) return;
      const DbIndex db = batch.front().db;
      const PartitionIndex partition = layout_of(machine).partition_of(db);
      const bool has_locks = replicator_of(machine)->partition(partition).locks() != nullptr;
      if (has_locks && !fenced_.contains(primary_of(machine, partition))) return;
      complain(fmt::format("{} us: {} takes a command of the source after the link has ended",
                           world().now_us(), machine.name()));
    } else if (phase_ <= Phase::following && replica.generation() != 0 && writes("log:")) {
      complain(fmt::format("{} us: {} applies a command of the source without its marker",
                           world().now_us(), machine.name()));
    }
  }

  [[nodiscard]] static bool is_led_by(Machine& machine, DbIndex db) {
    return layout_of(machine).is_replicated(db) &&
           replicator_of(machine)->partition(layout_of(machine).partition_of(db)).is_led_here();
  }

  [[nodiscard]] static Primary primary_of(Machine& machine, PartitionIndex partition) {
    return {machine.index(), partition, replicator_of(machine)->partition(partition).entry().epoch};
  }

  void note_fenced_primaries(Machine& machine) {
    if (phase_ < Phase::switching || !machine.is_serving() || replicator_of(machine) == nullptr)
      return;
    const topology::ClusterMap& map = machine.member()->map();
    if (!map.has(server::kSourceSetting) || server::source_in(map) ||
        machine.node()->modules().replicaof.is_active()) {
      return;
    }
    for (uint16_t i = 0; i < partitions_on(machine); ++i) {
      const auto& partition = replicator_of(machine)->partition(PartitionIndex{i});
      if (partition.is_led_here() && partition.locks() == nullptr) {
        fenced_.insert(primary_of(machine, PartitionIndex{i}));
      }
    }
  }

  // --- the takeover
  // True if the link's node is down, and this one is its successor and can reach the leader.
  [[nodiscard]] static bool should_take_over(Machine& machine) {
    if (!machine.is_serving() || machine.node()->runtime().is_stopping()) return false;
    const topology::ClusterMap& map = machine.member()->map();
    const std::optional<server::SourceSetting> source = server::source_in(map);
    const auto is_up = [](const topology::Member* member) {
      return member != nullptr && member->state == topology::MemberState::up;
    };
    if (!source || is_up(map.find(source->holder)) || is_up(map.find(source->home))) return false;
    const auto first =
        std::ranges::find(map.members, topology::MemberState::up, &topology::Member::state);
    return first != map.members.end() && first->number == machine.member()->number() &&
           machine.observe(
               [](control::Control& control) { return control.leases().left_us() > 0; });
  }

  void on_turn(Machine& machine) override {
    note_fenced_primaries(machine);
    // With a sick disk the leader may grant leases and still commit nothing.
    if (has_disk_faults() || machine.member() == nullptr) return;
    Orphaned& orphaned = orphaned_[machine.index()];
    const uint64_t now_us = world().now_us();
    if (now_us < orphaned.looked_us + kLookUs) return;
    const bool has_stalled = now_us > std::exchange(orphaned.looked_us, now_us) + 4 * kLookUs;
    if (has_stalled || !should_take_over(machine)) orphaned.since_us = now_us;
    if (now_us < orphaned.since_us + kTakeoverUs) return;
    orphaned.since_us = now_us;
    complain(fmt::format("{} does not take over the link of a node that is down", machine.name()));
  }

  [[nodiscard]] bool has_disk_faults() const {
    return std::ranges::any_of(context().options.fault_kinds, [](FaultKind kind) {
      return kind == FaultKind::slow_disk || kind == FaultKind::full_disk ||
             kind == FaultKind::failing_writes || kind == FaultKind::failing_syncs;
    });
  }

  // --- the reader
  void read() {
    if (is_finished()) return;
    if (cross_slot_permille_ > 0 && rng_.chance(300)) return read_pair();
    const size_t log = rng_.below(kLogs);
    const std::string key = constant_key(rng_.below(kConstants));
    reader_.send({{"GET", log_key(log)}, {"GET", key}}, [this, log, key](const Replies& replies) {
      check_log(log, replies[0]);
      check_constant(key, replies[1]);
      if (!replies[0].is_ok() || rng_.below(16) == 0) reader_.reconnect();
      reader_.after(rng_.below(kReadPauseMaxUs), [this] { read(); });
    });
  }

  void read_pair() {
    const std::vector<Words> reads{{"MULTI"}, {"GET", "pair:a"}, {"GET", "pair:b"}, {"EXEC"}};
    reader_.send(reads, [this](const Replies& replies) {
      const std::vector<resp::Value>& pair = replies.back().value.items;
      if (pair.size() == 2 && pair[0].text != pair[1].text && phase_ <= Phase::following) {
        const auto [older, newer] = std::minmax(
            {Write{step_of(pair[0].text), "pair:a"}, Write{step_of(pair[1].text), "pair:b"}});
        if (!is_torn_by_loss({newer.step, older.key}, newer.key)) {
          complain(fmt::format("node {} shows half of a transaction of the source: {} and {}",
                               replies.back().node, pair[0].text, pair[1].text));
        }
      }
      if (!replies.back().is_ok()) reader_.reconnect();
      reader_.after(rng_.below(kReadPauseMaxUs), [this] { read(); });
    });
  }

  void check_log(size_t log, const Reply& reply) {
    if (!reply.is_ok()) return;
    const std::string key = log_key(log);
    const std::string& value = reply.value.text;
    if (phase_ == Phase::switched && value == kClientValue) return;
    if (log < overwritten_us_.size() && reply.sent_us > overwritten_us_[log] &&
        !context().losses.excuses(key, overwritten_us_[log])) {
      complain(fmt::format("{} was overwritten at {} us, after REPLICAOF NO ONE, but is \"{:.60}\"",
                           key, overwritten_us_[log], value));
    } else if (!source_.keys[key].starts_with(value)) {
      complain(fmt::format("{} at node {} is no prefix of the source's value", key, reply.node));
    }
  }

  void check_constant(const std::string& key, const Reply& reply) {
    if (!reply.is_ok()) return;
    const bool is_promoted_copy =
        has_seen_loading_ && !overwritten_us_.empty() && reply.sent_us > overwritten_us_[0];
    if (!reply.is_null()) {
      seen_.insert(key);
    } else if ((seen_.contains(key) || is_promoted_copy) && !context().losses.excuses(key)) {
      complain(fmt::format("{} was copied, but is missing at node {}", key, reply.node));
    }
  }

  // The link applies cross-slot commands one at a time, so on a slow network it can be far behind.
  // A try counts only if no value has changed since the last one. The run limits the total time.
  void await_catch_up(int tries_left) {
    is_catching_up_ = true;
    std::vector<Words> reads;
    reads.reserve(source_.keys.size());
    for (const auto& [key, value] : source_.keys) reads.push_back({"GET", key});
    reader_.send(reads, [this, tries_left](const Replies& replies) {
      const bool has_advanced = note_values(replies);
      auto reply = replies.begin();
      for (const auto& [key, value] : source_.keys) {
        const Reply& got = *reply++;
        if (got.is_ok() && got.value.text == value) continue;
        if (tries_left == 0) {
          complain(fmt::format("the cluster does not catch up with its source: {} is \"{:.60}\"",
                               key, got.value.text));
          break;
        }
        reader_.reconnect();
        const int left = tries_left - (has_advanced ? 0 : 1);
        return reader_.after(kRetryUs, [this, left] { await_catch_up(left); });
      }
      is_catching_up_ = false;
    });
  }

  // Returns true if the values differ from those of the previous call.
  bool note_values(const Replies& replies) {
    std::vector<std::string> values;
    values.reserve(replies.size());
    for (const Reply& reply : replies) values.push_back(reply.value.text);
    return std::exchange(last_values_, values) != values;
  }

  SimRng rng_;
  SimSource source_;
  ScriptedClient operator_;
  ScriptedClient reader_;
  Phase phase_ = Phase::before;
  std::optional<uint64_t> switch_from_us_;  // nothing: the cluster follows to the end
  bool may_follow_again_ = false;
  bool is_quiet_ = false;
  bool has_seen_loading_ = false;  // before the switch
  bool is_catching_up_ = false;
  std::vector<std::string> last_values_;  // as read by the last try of await_catch_up()
  uint32_t cross_slot_permille_ = 0;
  size_t baton_ = 0;
  uint64_t steps_ = 0;
  std::vector<uint64_t> written_us_;  // at the source, by step
  uint64_t burst_until_us_ = 0;
  std::string lease_;  // the key that has an expiry time at the source
  std::set<std::string> seen_;
  std::set<Primary> fenced_;  // they have been without locks since they learnt of the link's end
  std::map<size_t, Orphaned> orphaned_;   // by machine
  std::vector<uint64_t> overwritten_us_;  // by log
};

void configure_replicaof(SimRng& rng, SimOptions& options) {
  // A full node would pause the link for good.
  options.settings.emplace_back("maxmemory", "0");
  // With several primaries, some learn of a change of the link before its holder does.
  if (options.is_search && !options.is_given("partitions") && rng.chance(700)) {
    options.partitions = std::max<uint16_t>(options.partitions, 4);
  }
}

}  // namespace

extern constexpr ScenarioRow kReplicaofScenario = {
    .name = "replicaof",
    .help = "follows a simulated Redis exactly; nothing of it takes effect after REPLICAOF NO ONE",
    .permille = 120,
    .is_exclusive = true,
    .allows_upgrade = true,
    .configure = &configure_replicaof,
    .make = &make_scenario<Replicaof>,
    .allows_key_groups = true};

}  // namespace quoris::sim
