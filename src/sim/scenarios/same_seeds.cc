// Scenario: nodes that all have the same seed list create one cluster, and never a second one.
//
// These nodes are separate from the simulation's cluster and hold no keys. So the scenario can wipe
// any number of them at any moment; only one seed keeps its disk. It also cuts their power and
// their links, and sometimes gives the nodes different lists.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "cluster/topology/features.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

namespace {

// A machine that runs only a node's cluster component.
class ControlNode final : private TurnHandler, private LogSink {
 public:
  ControlNode(World& world, size_t index, std::function<void(ControlNode&)> after_turn)
      : world_(world),
        rng_(world.rng_for(fmt::format("same-seeds node {}", index))),
        clock_(world.queue()),
        timers_(world.queue(), clock_),
        loop_(world.queue(), clock_),
        disk_(timers_),
        host_(world.network().add_host(fmt::format("10.7.0.{}", index + 1), loop_)),
        log_(*this) {
    timers_.set_after_fired([this] { loop_.wake(); });
    loop_.set_after_turn([this, call = std::move(after_turn)] { call(*this); });
  }

  [[nodiscard]] HostId host() const { return host_; }

  [[nodiscard]] HostPort address() const {
    return {.host = world_.network().address(host_), .port = Machine::kClusterPort};
  }

  // Returns the id of this node's cluster, or an empty string.
  [[nodiscard]] std::string cluster_id() const { return member_ ? member_->map().id : ""; }

  void set_seeds(std::vector<HostPort> seeds) { seeds_ = std::move(seeds); }

  [[nodiscard]] Status start() {
    if (member_) return ok();
    auto directory = persistence::DataDirectory::open(disk_, rng_, Machine::kDirectory);
    if (!directory) return directory.error();
    directory_ = std::move(directory).value();
    member::StartConfig config;
    config.secret = "same everywhere";
    config.client_port = Machine::kClientPort;
    config.cluster_port = Machine::kClusterPort;
    config.partitions = 1;
    config.seeds = seeds_;
    config.bootstraps_with_seeds = true;
    rng_.secret_bytes(std::as_writable_bytes(std::span(&config.token, 1)));
    auto opened = member::Member::open(
        {.env = {.clock = clock_, .rng = rng_, .timers = timers_, .disk = disk_},
         .transport = world_.network().transport(host_),
         .log = log_,
         .directory = Machine::kDirectory,
         .identity = directory_->identity().node_id,
         .program = std::string(topology::kThisRelease),
         .on_fatal = [](const std::string& /*why*/) {}},
        control::Options(), config);
    if (!opened) return opened.error();
    member_ = std::move(opened).value();
    loop_.set_turn_handler(this);
    world_.network().listen(host_, Machine::kClusterPort, member_->acceptor());
    member_->start();
    loop_.wake();
    return ok();
  }

  // Ends the process, and drops the writes that were not synced.
  void crash() {
    world_.network().stop_listening(host_);
    loop_.set_turn_handler(nullptr);
    member_.reset();
    directory_.reset();
    timers_.cancel_all();
    loop_.clear();
    disk_.kill();
    disk_.crash(rng_);
  }

  void wipe() {
    crash();
    disk_.wipe();
  }

 private:
  void run_turn() override { member_->run_turn(); }

  [[nodiscard]] bool wants_turn() const override { return member_->wants_turn(); }

  void write(LogLevel /*level*/, std::string_view /*line*/) override {}

  World& world_;
  SimRng rng_;
  SimClock clock_;
  SimTimers timers_;
  SimLoop loop_;
  SimDisk disk_;
  HostId host_;
  Log log_;
  std::vector<HostPort> seeds_;
  std::unique_ptr<persistence::DataDirectory> directory_;
  std::unique_ptr<member::Member> member_;
};

class SameSeeds final : public Scenario {
 public:
  explicit SameSeeds(const Context& context)
      : Scenario(context), rng_(context.world.rng_for("same-seeds")) {}

  [[nodiscard]] std::string_view name() const override { return "same-seeds"; }

  void start() override {
    const size_t count = rng_.between(2, 5);
    const size_t seeds = rng_.between(2, count);
    keeper_ = rng_.below(seeds);
    may_wipe_ = rng_.chance(700);
    lists_differ_ = rng_.chance(150);
    for (size_t i = 0; i < count; ++i) {
      nodes_.push_back(
          std::make_unique<ControlNode>(world(), i, [this](ControlNode& node) { check(node); }));
    }
    for (const auto& node : nodes_) {
      std::vector<HostPort> list;
      for (size_t i = 0; i < seeds; ++i) {
        const bool is_omitted = lists_differ_ && i != keeper_ && rng_.chance(300);
        if (!is_omitted) list.push_back(nodes_[i]->address());
      }
      std::rotate(list.begin(), list.begin() + static_cast<ptrdiff_t>(rng_.below(list.size())),
                  list.end());
      node->set_seeds(std::move(list));
      start_later(*node);
    }
    world().queue().schedule(rng_.below(kFaultGapMaxUs), [this] { play_fault(); });
    world().queue().schedule(kFaultsUs + kRecoveryUs, [this] { stop(); });
  }

  [[nodiscard]] bool is_idle() const override { return is_over_; }

 private:
  static constexpr uint64_t kFaultsUs = 12'000'000;
  static constexpr uint64_t kFaultGapMaxUs = 3'000'000;
  static constexpr uint64_t kFaultMaxUs = 5'000'000;
  // Covers the last fault, the backoff of retransmissions, the founder's wait and an election.
  static constexpr uint64_t kRecoveryUs = kFaultMaxUs + 13'000'000;

  void start_later(ControlNode& node) {
    const uint64_t delay_us = rng_.below(rng_.chance(700) ? kFaultMaxUs / 20 : kFaultMaxUs);
    world().queue().schedule(delay_us, [this, &node] {
      const Status started = is_over_ ? ok() : node.start();
      if (!started) complain("a node cannot start: " + started.error().message);
    });
  }

  void restart(ControlNode& node, bool wipes) {
    if (wipes && may_wipe_ && &node != nodes_[keeper_].get()) {
      has_wiped_ = true;
      node.wipe();
    } else {
      node.crash();
    }
    start_later(node);
  }

  // Cuts the links of `node`, each with the given chance.
  void partition(const ControlNode& node, uint64_t permille) {
    const uint64_t lasts_us = rng_.below(kFaultMaxUs);
    for (const auto& other : nodes_) {
      if (other.get() == &node || !rng_.chance(permille)) continue;
      world().network().cut(node.host(), other->host());
      world().network().cut(other->host(), node.host());
      world().queue().schedule(lasts_us, [this, a = node.host(), b = other->host()] {
        world().network().mend(a, b);
        world().network().mend(b, a);
      });
    }
  }

  void play_fault() {
    if (world().now_us() >= kFaultsUs) return;
    ControlNode& node = *nodes_[rng_.below(nodes_.size())];
    if (rng_.chance(600)) restart(node, rng_.chance(600));
    if (rng_.chance(500)) partition(node, 800);
    world().queue().schedule(rng_.below(kFaultGapMaxUs), [this] { play_fault(); });
  }

  void check(ControlNode& node) {
    const std::string id = node.cluster_id();
    if (id.empty() || id == cluster_id_) return;
    if (!cluster_id_.empty()) {
      if (!std::exchange(has_complained_, true)) {
        complain(fmt::format("{} us: {} belongs to a second cluster", world().now_us(),
                             node.address().host));
      }
      return;
    }
    cluster_id_ = id;
    // The worst moment for a fault: the cluster exists, and no other seed knows it.
    if (world().now_us() >= kFaultsUs || !rng_.chance(400)) return;
    world().queue().schedule(0, [this, &node] {
      for (const auto& each : nodes_) {
        if (each.get() == &node || rng_.chance(700)) restart(*each, each.get() == &node);
      }
    });
  }

  // A wiped node may have taken the majority along, so only runs without wipes have to succeed.
  void stop() {
    is_over_ = true;
    for (const auto& node : nodes_) {
      if (!has_wiped_ && !lists_differ_ && node->cluster_id().empty()) {
        complain(fmt::format("{} us: {} has no cluster", world().now_us(), node->address().host));
      }
      node->crash();
    }
  }

  SimRng rng_;
  std::vector<std::unique_ptr<ControlNode>> nodes_;
  size_t keeper_ = 0;  // the seed that is never wiped, and is in every list
  std::string cluster_id_;
  bool may_wipe_ = false;
  bool has_wiped_ = false;
  bool lists_differ_ = false;
  bool has_complained_ = false;
  bool is_over_ = false;
};

}  // namespace

extern constexpr ScenarioRow kSameSeedsScenario = {
    .name = "same-seeds",
    .help = "nodes with the same seed list create one cluster, and never a second one",
    .permille = 100,
    .make = &make_scenario<SameSeeds>};

}  // namespace quoris::sim
