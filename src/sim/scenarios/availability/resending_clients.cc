// Scenario: planned restarts and handovers, under clients that resend what was unanswered.
//
// Producers push unique jobs, and workers pop them. Every acknowledged job must be popped or remain
// exactly once, and no producer may wait for more than a second. The seed draws whether the nodes
// have sentinel ports and drain, and which handovers are slowed down by the disks.
#include <fmt/format.h>

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/topology/client_master.h"
#include "monitoring/readiness.h"
#include "sim/clients/resending_client.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/fault_free_scenario.h"

namespace quoris::sim {

namespace {

class ResendingClientsScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "resending-clients"; }

  static void configure(SimRng& rng, SimOptions& options) {
    configure_fault_free(rng, options, rng.between(3, 4), 20);
    if (!options.is_given("partitions") && rng.chance(500)) options.partitions = 1;
    if (!options.is_given("appendfsync")) options.appendfsync = server::AppendFsync::always;
    if (rng.chance(300)) options.settings.emplace_back("shutdown-drain-time", "1000");
    if (rng.chance(250)) return;
    options.settings.emplace_back("sentinel-port", std::to_string(Machine::kSentinelPort));
    options.settings.emplace_back("cluster-client-mode", "single");
  }

  [[nodiscard]] bool is_idle() const override {
    return FaultFreeScenario::is_idle() && open_pushes_ == 0;
  }

  void audit() override {
    // The workers get the time to take what is left.
    ScriptedClient& reader = add_client();
    reader.send({{"BLPOP", "resend:nothing", "1"}}, [this](const Replies& /*replies*/) {
      for (ResendingClient& library : libraries_) library.close();
      read_at_end({{"LRANGE", kQueue, "0", "-1"}}, [this](const Replies& replies) {
        for (const resp::Value& job : replies[0].value.items) note_delivery(job.text);
        for (const auto& [job, deliveries] : jobs_) {
          if (deliveries == 0) fail(fmt::format("job {} was acknowledged, but is lost", job));
        }
      });
    });
  }

  [[nodiscard]] std::vector<std::string> measurements() const override {
    uint64_t resends = 0;
    for (const ResendingClient& client : libraries_) resends += client.resends();
    return {fmt::format("{} jobs, {} rounds, {} calls resent, longest wait {} ms", jobs_.size(),
                        rounds_, resends, longest_wait_us_ / kUsPerMs)};
  }

 private:
  static constexpr const char* kQueue = "resend:jobs";
  static constexpr uint64_t kRoundUs = 4 * kUsPerSecond;
  static constexpr uint64_t kTrafficUs = 1'800'000;  // of a round; the rest would test nothing
  static constexpr uint64_t kWarmUpUs = 200'000;
  static constexpr uint64_t kSlowDiskUs = 700'000;
  static constexpr size_t kWorkers = 4;

  struct Producer {
    ResendingClient* client = nullptr;
    size_t pushes = 1;  // in a call
    bool uses_multi = false;
    bool is_shared = false;  // it sends without waiting for replies
    uint64_t pause_us = 0;
  };

  void begin() override {
    if (newest_map(world())->replication_in_force < 3) return;
    has_sentinels_ = world().machine(0).node()->runtime().values().sentinel_port != 0;
    producers_ = {
        {.client = &add_library({}), .pause_us = 10'000},
        {.client = &add_library({}, false), .pause_us = 30'000},
        {.client = &add_library({.write_gap_us = 15'000}), .pushes = 4, .pause_us = 5'000},
        {.client = &add_library({.write_gap_us = 10'000}),
         .pushes = 2,
         .uses_multi = true,
         .pause_us = 20'000},
        {.client = &add_library({.read_interval_us = 60'000}),
         .is_shared = true,
         .pause_us = 20'000}};
    for (size_t i = 0; i < kWorkers; ++i) work(add_library({}));
    begin_round();
  }

  ResendingClient& add_library(ResendingClient::Habits habits, bool follows_master = true) {
    if (!has_sentinels_ || !follows_master) habits.choose_node = [this] { return ready_node(); };
    return libraries_.emplace_back(world(), std::move(habits));
  }

  // Prefers the master, which is the next to stop.
  [[nodiscard]] size_t ready_node() {
    const Machine* const preferred = master();
    const size_t node =
        preferred != nullptr && rng_.chance(600) ? preferred->index() : world().random_node(rng_);
    Machine& machine = world().machine(node);
    const bool is_ready =
        machine.is_serving() && server::why_not_ready(machine.node()->modules()).empty();
    return is_ready ? node : (node + 1) % context().options.nodes;
  }

  [[nodiscard]] Machine* master() {
    const topology::ClusterMap* const map = newest_map(world());
    return map == nullptr ? nullptr : machine_of(world(), topology::client_master(*map));
  }

  void begin_round() {
    const uint64_t now_us = world().now_us();
    if (now_us + kRoundUs > context().options.quiet_at_us()) return;
    if (!is_healthy(world()) || open_pushes_ > 0)
      return after(kWarmUpUs, [this] { begin_round(); });
    ++rounds_;
    traffic_until_us_ = now_us + kTrafficUs;
    is_slow_ = has_sentinels_ && rng_.chance(300);
    for (const Producer& producer : producers_) produce(producer);
    after(kWarmUpUs + rng_.below(kWarmUpUs), [this] { replace_master(); });
    after(kRoundUs, [this] { begin_round(); });
  }

  void replace_master() {
    Machine* const former = master();
    if (former == nullptr) return;
    const uint64_t now_us = world().now_us();
    context().faults.disturbances().add_network(now_us, now_us + kRoundUs, {});
    context().faults.disturbances().add(former->index(), now_us, now_us + kRoundUs);
    if (is_slow_) slow_down_after(former);
    if (rng_.chance(750)) return former->stop_cleanly();
    former->post([](control::Control& control) {
      const topology::ClusterMap& map = control.map();
      const auto ignore = [](const auto& /*result*/) {};
      if (map.partitions.size() == 1)
        return control.propose(topology::request_handover(map), ignore);
      const size_t next = raw(topology::client_master(map)) % map.members.size();
      if (const auto record = topology::record_client_master(map, map.members[next].number)) {
        control.propose(*record, ignore);
      }
    });
  }

  // Stalls the writes that are open when the role moves, for longer than nodes usually wait.
  void slow_down_after(const Machine* former) {
    if (world().now_us() > traffic_until_us_) return;
    if (master() == former) return after(kUsPerMs, [this, former] { slow_down_after(former); });
    const auto slow_down_all = [this](uint64_t by_us) {
      for (size_t i = 0; i < world().nodes(); ++i) world().machine(i).slow_disk_down(by_us);
    };
    slow_down_all(kSlowDiskUs);
    after(kSlowDiskUs / 4, [slow_down_all] { slow_down_all(0); });
  }

  void produce(const Producer& producer) {
    const uint64_t sent_us = world().now_us();
    if (sent_us > traffic_until_us_) return;
    std::vector<Words> commands;
    if (producer.uses_multi) commands.push_back({"MULTI"});
    for (size_t i = 0; i < producer.pushes; ++i) {
      const std::string job = std::to_string(jobs_.size());
      jobs_[job] = 0;
      commands.push_back({"RPUSH", kQueue, job});
    }
    if (producer.uses_multi) commands.push_back({"EXEC"});
    const auto go_on = [this, &producer] {
      after(1 + rng_.below(producer.pause_us), [this, &producer] { produce(producer); });
    };
    ++open_pushes_;
    producer.client->call(std::move(commands), [this, &producer, sent_us, go_on](const auto& all) {
      --open_pushes_;
      for (const resp::Value& reply : all) check_reply(reply);
      note_wait(world().now_us() - sent_us);
      if (!producer.is_shared) go_on();
    });
    if (producer.is_shared) go_on();
  }

  void work(ResendingClient& worker) {
    worker.call({{"BLPOP", kQueue, "0"}}, [this, &worker](const std::vector<resp::Value>& replies) {
      check_reply(replies[0]);
      if (replies[0].items.size() != 2) return;
      note_delivery(replies[0].items[1].text);
      work(worker);
    });
  }

  void check_reply(const resp::Value& reply) {
    if (reply.kind == resp::Value::Kind::error) fail(fmt::format("a client gets '{}'", reply.text));
  }

  void note_wait(uint64_t waited_us) {
    if (is_slow_) return;
    longest_wait_us_ = std::max(longest_wait_us_, waited_us);
    if (waited_us > kUsPerSecond) fail(fmt::format("a producer has waited for {} us", waited_us));
  }

  void note_delivery(const std::string& job) {
    if (++jobs_[job] > 1) fail(fmt::format("job {} was pushed twice", job));
  }

  SimRng rng_ = world().rng_for("resending clients");
  std::deque<ResendingClient> libraries_;
  std::vector<Producer> producers_;
  std::map<std::string, unsigned> jobs_;  // how often each was popped, or found in the end
  size_t open_pushes_ = 0;
  size_t rounds_ = 0;
  uint64_t traffic_until_us_ = 0;
  uint64_t longest_wait_us_ = 0;
  bool has_sentinels_ = false;
  bool is_slow_ = false;
};

}  // namespace

extern constexpr ScenarioRow kResendingClientsScenario = {
    .name = "resending-clients",
    .help = "masters restart under clients that resend: no write is doubled, and no pop is lost",
    .permille = 10,
    .is_exclusive = true,
    .configure = &ResendingClientsScenario::configure,
    .make = &make_scenario<ResendingClientsScenario>,
    .allows_split = false};

}  // namespace quoris::sim
