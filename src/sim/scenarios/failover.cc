// Scenario: one node at a time is killed, frozen or cut off; clients of the others get no error.
//
// Each client pipelines increments, reads, conditional writes and transactions across partitions on
// keys of its own, so every reply is known when its command is sent. The next outage begins when
// all replicas are in sync again.
// Errors are allowed only at the lost node itself, and during a failover that takes about as long
// as the request timeout.
//
// The scenario plays its own faults. If the command line asks for others, or for fewer than three
// replicas, it plays none and checks only the replies that are no errors.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "cluster/bus/links.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/client_scenario.h"
#include "sim/scenarios/transactions/pipeline.h"

namespace quoris::sim {

namespace {

constexpr uint8_t kFailoverReplicasMin = 3;

class FailoverScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "failover"; }

  void start() override {
    const SimOptions& options = context().options;
    is_only_fault_ =
        options.fault_kinds.empty() && options.acts.empty() &&
        std::min<size_t>(options.nodes, options.replication_factor) >= kFailoverReplicasMin;
    for (size_t i = 0; i < kOwners; ++i) {
      Owner& owner = owners_.emplace_back(Owner{.client = add_client()});
      owner.client.pin(i % options.nodes);
      if (rng_.chance(300)) owner.client.set_setup({{"CONSISTENCY", "STRONG"}});
      repeat(owner.client, kPauseMaxUs, [this, &owner] { send_pipeline(owner); });
    }
    watch();
  }

 private:
  static constexpr size_t kOwners = 6;
  static constexpr size_t kKeys = 3;
  static constexpr uint64_t kPauseMaxUs = 150'000;
  static constexpr uint64_t kDepthMax = 12;
  static constexpr size_t kOpenSendsMax = 8;
  static constexpr uint64_t kWatchUs = 20'000;
  static constexpr uint64_t kRequestTimeoutUs = 2'500'000;  // as docs/failures.md promises
  // The cluster must look healthy for this long: a node that returns learns late what it missed.
  static constexpr uint64_t kStableUs = 700'000;
  // From the new map to the answer of a retry, on the slowest network and disk of the search.
  static constexpr uint64_t kTakeoverUs = 300'000;
  // Half of the killed nodes restart within kOutageMinUs, and so keep their partitions.
  static constexpr uint64_t kRestartMinUs = 1'000;
  static constexpr uint64_t kOutageMinUs = 200'000;
  static constexpr uint64_t kOutageMaxUs = 3'200'000;
  static constexpr uint64_t kNotYet = ~uint64_t{0};

  // What the keys hold once all commands that were sent have run. 0 stands for an absent key.
  struct Model {
    std::array<std::string, kKeys> keys = {};
    std::array<int64_t, kKeys> values = {};
    uint64_t connection = 0;
    ActivePeriod period = {};
    bool is_valid = true;
  };

  struct Owner {
    ScriptedClient& client;
    std::shared_ptr<Model> model = {};  // shared with the open sends, which may outlive its use
    size_t open_sends = 0;
  };

  struct Prediction {
    size_t key = 0;
    Words command;
    std::string expected;  // as reply_text() gives it
  };

  struct Outage {
    FaultKind kind = FaultKind::kill;
    size_t node = 0;
    NodeNumber number{0};
    uint64_t from_us = 0;
    uint64_t to_us = 0;
    uint64_t failed_over_us = kNotYet;
    uint64_t in_sync_us = kNotYet;
  };

  // --- clients

  void send_pipeline(Owner& owner) {
    if (owner.open_sends >= kOpenSendsMax) return;
    if (owner.model == nullptr || !owner.model->is_valid ||
        owner.model->connection != owner.client.connection()) {
      owner.model = std::make_shared<Model>(Model{.connection = owner.client.connection()});
      for (std::string& key : owner.model->keys) key = fmt::format("failover:{}", ++keys_);
    }
    SimRng& rng = owner.client.rng();
    std::vector<Prediction> steps;
    for (uint64_t left = rng.between(1, rng.chance(400) ? kDepthMax : 2); left > 0; --left) {
      if (rng.chance(200)) {
        add_transaction(rng, *owner.model, steps);
      } else {
        add_command(rng, *owner.model, steps);
      }
    }
    std::vector<Words> commands;
    commands.reserve(steps.size());
    for (const Prediction& step : steps) commands.push_back(step.command);
    ++owner.open_sends;
    send(owner.client, commands,
         [this, &owner, model = owner.model, steps = std::move(steps)](const Replies& replies) {
           --owner.open_sends;
           for (size_t i = 0; i < steps.size(); ++i) check(*model, steps[i], replies[i]);
         });
  }

  static void add_command(SimRng& rng, Model& model, std::vector<Prediction>& steps) {
    const size_t index = rng.below(kKeys);
    const std::string& key = model.keys[index];
    int64_t& value = model.values[index];
    const auto add = [&](Words command, std::string expected) {
      steps.push_back(
          {.key = index, .command = std::move(command), .expected = std::move(expected)});
    };
    const std::string before = value == 0 ? "nil" : std::to_string(value);
    switch (rng.below(8)) {
      case 0:
      case 1:
        return add({"GET", key}, before);
      case 2:
        add({"SET", key, "1000", "NX"}, value == 0 ? "OK" : "nil");
        if (value == 0) value = 1000;
        return;
      case 3:
        value = 0;
        return add({"GETDEL", key}, before);
      case 4:
        add({"MULTI"}, "OK");
        add({"INCR", key}, "QUEUED");
        return add({"EXEC"}, fmt::format("[{}]", ++value));
      default:
        return add({"INCR", key}, std::to_string(++value));
    }
  }

  // Its keys usually lie in several partitions.
  static void add_transaction(SimRng& rng, Model& model, std::vector<Prediction>& steps) {
    const Words keys(model.keys.begin(), model.keys.end());
    std::vector<Words> commands;
    Words results;
    for (size_t i = 0; i < kKeys; ++i) {
      const bool writes = rng.chance(600);
      commands.push_back({writes ? "INCR" : "GET", keys[i]});
      if (writes) ++model.values[i];
      results.push_back(model.values[i] == 0 ? "nil" : std::to_string(model.values[i]));
    }
    Pipeline pipeline;
    pipeline.add_atomic(rng, commands, keys, {});
    for (const Words& command : pipeline.commands()) {
      steps.push_back({.command = command, .expected = command[0] == "MULTI" ? "OK" : "QUEUED"});
    }
    steps.back().expected = fmt::format("[{}]", fmt::join(results, " "));
    if (rng.chance(700)) return;
    steps.push_back({.command = join_words({"MGET"}, keys), .expected = steps.back().expected});
  }

  void check(Model& model, const Prediction& step, const Reply& reply) {
    model.period.add(reply);
    if (!reply.is_ok()) {
      if (!std::exchange(model.is_valid, false) || may_fail(reply)) return;
      return complain(fmt::format("{} fails with '{}' ({}); {}", fmt::join(step.command, " "),
                                  reply.value.text, describe(reply), describe_last_outage()));
    }
    const std::string text = reply_text(reply.value);
    if (!model.is_valid || text == step.expected) return;
    model.is_valid = false;
    complain_unless_lost(model.keys[step.key], model.period,
                         fmt::format("{} gives '{}' instead of '{}' ({}); {}", step.command[0],
                                     text, step.expected, describe(reply), describe_last_outage()));
  }

  [[nodiscard]] bool may_fail(const Reply& reply) const {
    if (!is_only_fault_ || reply.sent_us < formed_us_) return true;
    return std::ranges::any_of(outages_, [&](const Outage& outage) {
      if (reply.ended_us < outage.from_us) return false;
      if (reply.node == outage.node) return reply.sent_us <= outage.in_sync_us;
      const uint64_t served_us = std::min(outage.failed_over_us, reply.ended_us) + kTakeoverUs;
      if (served_us - outage.from_us < kRequestTimeoutUs || reply.sent_us > served_us) return false;
      QUORIS_REACHED("sim: a failover outlasts the request timeout");
      return true;
    });
  }

  [[nodiscard]] std::string describe_last_outage() const {
    if (outages_.empty()) return "no outage yet";
    const Outage& outage = outages_.back();
    return fmt::format("last outage: {} of node {} from {} to {} us, {}", name_of(outage.kind),
                       outage.node + 1, outage.from_us, outage.to_us,
                       outage.failed_over_us == kNotYet
                           ? "no failover yet"
                           : fmt::format("failover done at {} us", outage.failed_over_us));
  }

  // --- outages

  void watch() {
    if (is_finished() || !is_only_fault_) return;
    const uint64_t now_us = world().now_us();
    if (!outages_.empty() && outages_.back().failed_over_us == kNotYet &&
        has_failed_over(outages_.back())) {
      outages_.back().failed_over_us = now_us;
    }
    if (!is_healthy()) unhealthy_us_ = now_us;
    if (now_us - unhealthy_us_ < kStableUs) {
      world().queue().schedule(kWatchUs, [this] { watch(); });
      return;
    }
    (outages_.empty() ? formed_us_ : outages_.back().in_sync_us) = now_us;
    if (now_us + kOutageMaxUs > context().options.quiet_at_us()) return;
    // The fault meets these requests at some point between their arrival and their replies.
    for (Owner& owner : owners_) send_pipeline(owner);
    const World::Options& options = world().options();
    const uint64_t hop_us = options.link.latency_us + options.link.jitter_us;
    world().queue().schedule(rng_.below(4 * hop_us + options.disk_latency_us), [this] {
      begin_outage();
      watch();
    });
  }

  void begin_outage() {
    Machine& victim = choose_victim();
    if (!is_only_fault_ || victim.control() == nullptr) return;
    constexpr std::array kKinds = {FaultKind::kill, FaultKind::pause, FaultKind::partition};
    const FaultKind kind = kKinds[rng_.below(kKinds.size())];
    const uint64_t now_us = world().now_us();
    const uint64_t lasts_us = kind == FaultKind::kill && rng_.chance(500)
                                  ? rng_.between(kRestartMinUs, kOutageMinUs)
                                  : rng_.between(kOutageMinUs, kOutageMaxUs);
    outages_.push_back({.kind = kind,
                        .node = victim.index(),
                        .number = victim.control()->number(),
                        .from_us = now_us,
                        .to_us = now_us + lasts_us});
    is_playing_ = true;
    context().faults.begin(
        {.kind = kind, .node = victim.index(), .at_us = now_us, .lasts_us = lasts_us});
    is_playing_ = false;
  }

  [[nodiscard]] Machine& choose_victim() {
    Machine* const leader = leader_of(world());
    if (leader != nullptr && rng_.chance(300)) return *leader;
    const size_t any = world().random_node(rng_);
    const std::string& key = owners_[rng_.below(kOwners)].model->keys[0];
    return world().machine(rng_.chance(800) ? primary_of(key).value_or(any) : any);
  }

  // A link that timed out returns only with its next connection attempt, in each direction.
  [[nodiscard]] bool is_connected() {
    for (size_t i = 0; i < world().nodes(); ++i) {
      member::Member* const member = world().machine(i).member();
      if (member == nullptr) return false;
      const auto is_linked = [member](const topology::Member& other) {
        return other.number == member->number() ||
               (member->links().is_up(other.number, bus::LinkKind::control) &&
                member->links().is_up(other.number, bus::LinkKind::data));
      };
      if (!std::ranges::all_of(member->map().members, is_linked)) return false;
    }
    return !had_stalled_link(world(), world().now_us());
  }

  // The node is back and connected, or other nodes have all its roles.
  [[nodiscard]] bool has_failed_over(const Outage& outage) {
    const uint64_t now_us = world().now_us();
    const Machine* const leader = leader_of(world());
    const topology::ClusterMap* const map = newest_map(world());
    if (leader == nullptr || map == nullptr) return false;
    if (now_us > outage.to_us && is_connected()) return true;
    return leader->index() != outage.node &&
           std::ranges::none_of(map->partitions, [&](const topology::Partition& partition) {
             return partition.primary.node == outage.number;
           });
  }

  [[nodiscard]] bool is_healthy() {
    const uint64_t now_us = world().now_us();
    const topology::ClusterMap* const map = newest_map(world());
    if (map == nullptr || map->replication_in_force < kFailoverReplicasMin) return false;
    if (!outages_.empty() && now_us <= outages_.back().to_us) return false;
    for (size_t i = 0; i < world().nodes(); ++i) {
      const topology::Member* const member = member_of(world().machine(i), *map);
      if (member == nullptr || member->state != topology::MemberState::up) return false;
      if (!world().machine(i).is_serving()) return false;
    }
    return all_voters_are_sound(world()) && is_connected() && copies_in_disorder(world()).empty() &&
           plan_left(world()).empty();
  }

  // Somebody who watches the run may add faults by hand.
  void on_fault(const FaultEvent& fault) override {
    if (fault.begins && !is_playing_) is_only_fault_ = false;
  }

  void on_process(Machine& machine, ProcessEvent /*event*/) override {
    if (machine.is_kept_down()) is_only_fault_ = false;
  }

  SimRng rng_ = world().rng_for("failover");
  std::deque<Owner> owners_;
  uint64_t keys_ = 0;
  std::vector<Outage> outages_;
  uint64_t formed_us_ = kNotYet;
  uint64_t unhealthy_us_ = 0;  // when is_healthy() was last false
  bool is_only_fault_ = false;
  bool is_playing_ = false;
};

void configure_failover(SimRng& /*rng*/, SimOptions& options) {
  if (!options.is_given("nodes")) {
    options.nodes = std::max<size_t>(options.nodes, kFailoverReplicasMin);
  }
  if (!options.is_given("replication-factor")) {
    options.replication_factor = std::max(options.replication_factor, kFailoverReplicasMin);
  }
  if (!options.is_given("faults")) options.fault_kinds.clear();
  // Fault points refuse requests at any time.
  if (options.fault_kinds.empty()) options.has_fault_points = false;
}

}  // namespace

extern constexpr ScenarioRow kFailoverScenario = {
    .name = "failover",
    .help = "one node at a time is lost: clients of the others get exact replies and no error",
    .permille = 80,
    .is_exclusive = true,
    .configure = &configure_failover,
    .make = &make_scenario<FailoverScenario>};

}  // namespace quoris::sim
