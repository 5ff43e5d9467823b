// Scenario: one node at a time is killed, frozen or cut off; clients of the others get no error.
//
// The next outage begins when all replicas are in sync again.
// Errors are allowed only at the lost node itself, and during a failover that takes about as long
// as the request timeout.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/outage_scenario.h"

namespace quoris::sim {

namespace {

class FailoverScenario final : public OutageScenario {
 public:
  using OutageScenario::OutageScenario;

  [[nodiscard]] std::string_view name() const override { return "failover"; }

  void start() override {
    start_clients(rng_, kOwners, kPauseMaxUs);
    watch();
  }

 private:
  static constexpr size_t kOwners = 6;
  static constexpr uint64_t kPauseMaxUs = 150'000;
  static constexpr uint64_t kRequestTimeoutUs = 2'500'000;  // as docs/settings.md promises
  // From the new map to the answer of a retry, on the slowest network and disk of the search.
  static constexpr uint64_t kTakeoverUs = 300'000;
  // Half of the killed nodes restart within kOutageMinUs, and so keep their partitions.
  static constexpr uint64_t kRestartMinUs = 1'000;
  static constexpr uint64_t kOutageMinUs = 200'000;
  static constexpr uint64_t kOutageMaxUs = 3'200'000;

  struct Outage {
    FaultKind kind = FaultKind::kill;
    size_t node = 0;
    NodeNumber number{0};
    uint64_t from_us = 0;
    uint64_t to_us = 0;
    uint64_t failed_over_us = kNotYet;
    uint64_t in_sync_us = kNotYet;
  };

  [[nodiscard]] bool may_fail(const Reply& reply) const override {
    if (reply.sent_us < formed_us_) return true;
    return std::ranges::any_of(outages_, [&](const Outage& outage) {
      if (reply.ended_us < outage.from_us) return false;
      if (reply.node == outage.node) return reply.sent_us <= outage.in_sync_us;
      const uint64_t served_us = std::min(outage.failed_over_us, reply.ended_us) + kTakeoverUs;
      if (served_us - outage.from_us < kRequestTimeoutUs || reply.sent_us > served_us) return false;
      QUORIS_REACHED("sim: a failover outlasts the request timeout");
      return true;
    });
  }

  [[nodiscard]] std::string describe_outage() const override {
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
    if (is_finished() || !is_only_fault()) return;
    const uint64_t now_us = world().now_us();
    if (!outages_.empty() && outages_.back().failed_over_us == kNotYet &&
        has_failed_over(outages_.back())) {
      outages_.back().failed_over_us = now_us;
    }
    if (!is_stable(outages_.empty() ? 0 : outages_.back().to_us)) {
      world().queue().schedule(kWatchUs, [this] { watch(); });
      return;
    }
    (outages_.empty() ? formed_us_ : outages_.back().in_sync_us) = now_us;
    if (now_us + kOutageMaxUs > context().options.quiet_at_us()) return;
    // The fault meets these requests at some point between their arrival and their replies.
    send_from_all_clients();
    const World::Options& options = world().options();
    const uint64_t hop_us = options.link.latency_us + options.link.jitter_us;
    world().queue().schedule(rng_.below(4 * hop_us + options.disk_latency_us), [this] {
      begin_outage();
      watch();
    });
  }

  void begin_outage() {
    Machine& victim = choose_victim();
    if (!is_only_fault() || victim.control() == nullptr) return;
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
    play([&] {
      context().faults.begin(
          {.kind = kind, .node = victim.index(), .at_us = now_us, .lasts_us = lasts_us});
    });
  }

  [[nodiscard]] Machine& choose_victim() {
    Machine* const leader = leader_of(world());
    if (leader != nullptr && rng_.chance(300)) return *leader;
    const size_t any = world().random_node(rng_);
    const std::string& key = any_key(rng_);
    return world().machine(rng_.chance(800) ? primary_of(key).value_or(any) : any);
  }

  // The node is back and connected, or other nodes have all its roles.
  [[nodiscard]] bool has_failed_over(const Outage& outage) {
    const uint64_t now_us = world().now_us();
    const Machine* const leader = leader_of(world());
    const topology::ClusterMap* const map = newest_map(world());
    if (leader == nullptr || map == nullptr) return false;
    if (now_us > outage.to_us && is_fully_connected(world())) return true;
    return leader->index() != outage.node &&
           std::ranges::none_of(map->partitions, [&](const topology::Partition& partition) {
             return partition.primary.node == outage.number;
           });
  }

  SimRng rng_ = world().rng_for("failover");
  std::vector<Outage> outages_;
  uint64_t formed_us_ = kNotYet;
};

}  // namespace

extern constexpr ScenarioRow kFailoverScenario = {
    .name = "failover",
    .help = "one node at a time is lost: clients of the others get exact replies and no error",
    .permille = 80,
    .is_exclusive = true,
    .configure = &OutageScenario::configure,
    .make = &make_scenario<FailoverScenario>};

}  // namespace quoris::sim
