// Scenario: a fault outside a healthy core stays on, and the core's clients must not notice it.
//
// Brief faults hide liveness bugs, because the cluster recovers when they end. So this scenario
// measures the healthy cluster, begins a LastingFault, and gives the cluster 10 s. From then on the
// clients of the core must get no error, few slow replies, and 70 % of their former rate.
// Source: the liveness mode of TigerBeetle's VOPR.
#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "base/units.h"
#include "cluster/topology/degraded.h"
#include "sim/cluster_looks.h"
#include "sim/faults/lasting_fault.h"
#include "sim/scenarios/outage_scenario.h"

namespace quoris::sim {

namespace {

class LivenessScenario final : public OutageScenario {
 public:
  LivenessScenario(const Context& context, std::optional<LastingFault::Kind> kind)
      : OutageScenario(context),
        kind_(kind.value_or(LastingFault::draw_kind(rng_))),
        ends_us_(context.options.quiet_at_us()),
        fault_(context.world, context.faults.disturbances(), ends_us_) {}

  [[nodiscard]] std::string_view name() const override { return "liveness"; }

  void start() override {
    start_clients(rng_, context().options.nodes, kPipelinePauseMaxUs);
    watch();
  }

 private:
  static constexpr uint64_t kRecoveryUs = 10 * kUsPerSecond;
  static constexpr uint64_t kBaselineUs = 2 * kUsPerSecond;
  static constexpr uint64_t kJudgedMinUs = 3 * kUsPerSecond;
  static constexpr uint64_t kRatePercentMin = 70;
  static constexpr uint64_t kSlowPercentMax = 5;
  static constexpr uint64_t kPipelinePauseMaxUs = 400'000;
  static constexpr uint64_t kProbePauseMeanUs = 40'000;
  static constexpr uint64_t kProbeKeys = 16;
  static constexpr size_t kLargeValueBytes = 2 * LastingFault::kMtuBytes;
  static constexpr uint64_t kSlowUnawaitedSyncUs = 600'000;
  static constexpr size_t kLeaderChangesMax = 1;

  using Latencies = std::vector<uint64_t>;

  void watch() {
    const uint64_t now_us = world().now_us();
    if (!is_only_fault() || now_us + kRecoveryUs + kJudgedMinUs > ends_us_) return;
    const bool is_ready = is_stable(0);
    if (is_ready && formed_us_ == kNotYet) {
      formed_us_ = now_us;
      for (size_t node = 0; node < world().nodes(); ++node) {
        ScriptedClient& client = add_client();
        client.pin(node);
        probe(client, node);
      }
    }
    if (is_ready && now_us >= formed_us_ + kBaselineUs && !before_.empty()) return begin_fault();
    world().queue().schedule(kWatchUs, [this] { watch(); });
  }

  void begin_fault() {
    began_us_ = world().now_us();
    std::ranges::sort(before_);
    slow_us_ = 2 * before_[before_.size() * 9 / 10] + 30 * kUsPerMs;
    uint64_t delay_us = 2 * slow_us_;
    // Nodes judge a disk by its log's fsyncs: not at all without them, and leniently if no reply
    // waits for them.
    const server::AppendFsync policy = context().options.appendfsync;
    if (kind_ == LastingFault::Kind::disk && policy == server::AppendFsync::no) {
      kind_ = LastingFault::Kind::slow;
    } else if (kind_ == LastingFault::Kind::disk && policy == server::AppendFsync::everysec) {
      delay_us = std::max(delay_us, kSlowUnawaitedSyncUs);
    }
    play([this, delay_us] { fault_.begin(kind_, delay_us); });
    world().queue().schedule(kRecoveryUs, [this] { watch_leader(nullptr, 0); });
  }

  // Clients hardly notice a transfer of leadership, so it is checked directly that those end.
  void watch_leader(const Machine* last, size_t changes) {
    if (world().now_us() >= ends_us_ || !is_only_fault()) return;
    const Machine* const leader = leader_of(world());
    if (leader != nullptr && last != nullptr && leader != last && ++changes > kLeaderChangesMax) {
      return complain("leadership keeps changing; " + describe_outage());
    }
    world().queue().schedule(kWatchUs, [this, seen = leader != nullptr ? leader : last, changes] {
      watch_leader(seen, changes);
    });
  }

  // One request at a time, on keys that no transaction locks. Some values exceed a packet.
  void probe(ScriptedClient& client, size_t node) {
    if (world().now_us() >= ends_us_) return;
    SimRng& rng = client.rng();
    Words command = {"GET", fmt::format("probe:{}:{}", node, rng.below(kProbeKeys))};
    if (rng.chance(700)) {
      command[0] = "SET";
      command.emplace_back(rng.chance(200) ? kLargeValueBytes : 10, 'v');
    }
    const Words shown = {command[0], command[1]};
    send(client, {command}, [this, &client, node, shown](const Replies& replies) {
      if (!replies[0].is_ok()) check_error(shown, replies[0]);
      record(shown[1], replies[0]);
      pause(client, 2 * kProbePauseMeanUs, [this, &client, node] { probe(client, node); });
    });
  }

  // A spare's thin link shows only once the split gives that node work, so the 10 s begin again.
  void notice_split() {
    Machine* const leader = leader_of(world());
    if (leader == nullptr || partitions_on(*leader) <= partitions_) return;
    partitions_ = partitions_on(*leader);
    split_us_ = world().now_us();
    after_.clear();
    direct_replies_ = slow_replies_ = tolerated_replies_ = 0;
  }

  void record(const std::string& key, const Reply& reply) {
    notice_split();
    const uint64_t latency_us = reply.ended_us - reply.sent_us;
    if (began_us_ == kNotYet) return before_.push_back(latency_us);
    if (!fault_.is_in_core(reply.node) || fault_.waits_for_slow_link(reply.node)) return;
    // Only the part of a wait that falls into the judged period counts.
    const uint64_t from_us = std::max(reply.sent_us, std::max(began_us_, split_us_) + kRecoveryUs);
    const uint64_t to_us = std::min(reply.ended_us, ends_us_);
    if (from_us >= to_us) return;
    after_.push_back(to_us - from_us);
    if (fault_.may_need_relay(reply.node)) {
      if (after_.back() > slow_us_) excuse(Excuse::liveness_relay);
      return;
    }
    ++direct_replies_;
    if (after_.back() <= slow_us_) return;
    ++slow_replies_;
    if (after_.back() <= slow_us_ + tolerated_delay_us(key, reply.node)) ++tolerated_replies_;
  }

  // Returns the delay that the key's primary may add for a client of `node`. A sick node keeps its
  // partitions if its thin link carries the largest value within `degraded-latency`, or if it loses
  // too few packets to delay a third of the probes.
  [[nodiscard]] uint64_t tolerated_delay_us(const std::string& key, size_t node) {
    constexpr uint64_t kMildLossPermille = 150;
    constexpr uint64_t kHops = 4;  // to the primary, to a replica, and back
    const topology::ClusterMap* const map = newest_map(world());
    const std::optional<size_t> primary = primary_of(key);
    if (map == nullptr || !primary || fault_.is_in_core(*primary)) return 0;
    const topology::Member* const member = member_of(world().machine(*primary), *map);
    if (member == nullptr || topology::is_degraded(*map, member->number)) return 0;
    const uint64_t limit_us = topology::degraded_latency_us(*map);
    const HostId own = world().machine(node).host();
    const HostId other = world().machine(*primary).host();
    for (const auto& [from, to] : {std::pair(own, other), std::pair(other, own)}) {
      const uint64_t rate = world().network().quality(from, to).bytes_per_second;
      const bool is_thin = rate != world().options().link.bytes_per_second;
      if (is_thin && kLargeValueBytes * kUsPerSecond < rate * limit_us) return limit_us;
      const uint64_t loss = world().network().quality(from, to).loss_permille;
      if (loss > world().options().link.loss_permille && loss < kMildLossPermille)
        return kHops * NetworkLimits().first_retry_us;
    }
    return 0;
  }

  [[nodiscard]] bool may_fail(const Reply& reply) const override {
    if (reply.ended_us < began_us_) return reply.sent_us < formed_us_;
    if (!fault_.is_in_core(reply.node)) return true;
    // A node that loses large packets is replaced before a transaction times out.
    const bool is_prompt = kind_ == LastingFault::Kind::mtu && fault_.sick_count() == 1;
    return !is_prompt && reply.sent_us < began_us_ + kRecoveryUs;
  }

  [[nodiscard]] std::string describe_outage() const override {
    if (began_us_ == kNotYet) return "no fault yet";
    return fmt::format("from {} to {} us {}", began_us_, ends_us_, fault_.description());
  }

  // The mean time from one request of a probe to its next.
  [[nodiscard]] static uint64_t cycle_us(const Latencies& latencies) {
    return kProbePauseMeanUs +
           std::accumulate(latencies.begin(), latencies.end(), uint64_t{0}) / latencies.size();
  }

  void audit() override {
    if (!is_only_fault() || after_.empty() || split_us_ + kRecoveryUs + kJudgedMinUs > ends_us_)
      return;
    QUORIS_REACHED("sim: a healthy core is judged beside a lasting fault");
    const uint64_t rate_percent = 100 * cycle_us(before_) / cycle_us(after_);
    const size_t slow_max = kSlowPercentMax * direct_replies_ / 100;
    if (rate_percent >= kRatePercentMin) {
      if (slow_replies_ <= slow_max) return;
      if (slow_replies_ - tolerated_replies_ <= slow_max) return excuse(Excuse::liveness_thin_link);
    }
    complain(
        fmt::format("the core's clients get {} % of their former rate, and {} of {} replies take "
                    "over {} us; {}",
                    rate_percent, slow_replies_, direct_replies_, slow_us_, describe_outage()));
  }

  SimRng rng_ = world().rng_for("liveness");
  LastingFault::Kind kind_;
  uint64_t ends_us_;
  LastingFault fault_;
  uint64_t formed_us_ = kNotYet;
  uint64_t began_us_ = kNotYet;
  size_t partitions_ = 1;
  uint64_t split_us_ = 0;
  uint64_t slow_us_ = 0;          // a reply that takes longer is slow
  Latencies before_;              // in the healthy cluster
  Latencies after_;               // in the core, once the cluster has had time to recover
  size_t direct_replies_ = 0;     // those of `after_` from nodes that need no relay
  size_t slow_replies_ = 0;       // among the direct ones
  size_t tolerated_replies_ = 0;  // among the slow ones; see tolerated_delay_us()
};

void configure_liveness(SimRng& rng, SimOptions& options) {
  // Three nodes allow only one sick node, and hardly a matrix of links.
  if (!options.is_given("nodes") && options.nodes < 5 && rng.chance(400)) {
    options.nodes = rng.between(5, 6);
  }
  if (!options.is_given("racks") && options.nodes >= 5 && rng.chance(300)) {
    for (size_t i = 0; i < options.nodes; ++i) options.hosts += static_cast<char>('a' + i / 2);
  }
  if (!options.is_given("time")) options.time_us = 30 * kUsPerSecond;
  OutageScenario::configure(rng, options);
}

// Without a kind, the seed draws one.
template <LastingFault::Kind... kKind>
constexpr ScenarioRow liveness_row(std::string_view name, std::string_view help,
                                   uint16_t permille = 0) {
  return {.name = name,
          .help = help,
          .permille = permille,
          .is_exclusive = true,
          .configure = &configure_liveness,
          .make = [](const Scenario::Context& context) -> std::unique_ptr<Scenario> {
            return std::make_unique<LivenessScenario>(context,
                                                      std::optional<LastingFault::Kind>(kKind...));
          }};
}

}  // namespace

extern constexpr ScenarioRow kLivenessScenario = liveness_row<>(
    "liveness", "a fault stays on: a healthy majority serves without errors or delay", 160);
extern constexpr ScenarioRow kLivenessDiskScenario =
    liveness_row<LastingFault::Kind::disk>("liveness-disk", "the same, with slow disks");
extern constexpr ScenarioRow kLivenessFlapScenario =
    liveness_row<LastingFault::Kind::flap>("liveness-flap", "the same, with flapping nodes");
extern constexpr ScenarioRow kLivenessLinksScenario =
    liveness_row<LastingFault::Kind::links>("liveness-links", "the same, with broken links");
extern constexpr ScenarioRow kLivenessMtuScenario =
    liveness_row<LastingFault::Kind::mtu>("liveness-mtu", "the same, with loss of large packets");
extern constexpr ScenarioRow kLivenessPairsScenario = liveness_row<LastingFault::Kind::pairs>(
    "liveness-pairs", "the same, with bad links between healthy nodes");
extern constexpr ScenarioRow kLivenessRackScenario =
    liveness_row<LastingFault::Kind::rack>("liveness-rack", "the same, with the loss of a rack");
extern constexpr ScenarioRow kLivenessSlowScenario =
    liveness_row<LastingFault::Kind::slow>("liveness-slow", "the same, with slow nodes");

}  // namespace quoris::sim
