// Scenario: a primary answers a write at ONE that no replica gets, and is killed and restarted
// before another node replaces it.
//
// The new process has no result table, so it would like to continue from another replica. It must
// keep its own instead, if that is complete and no other primary has served in between.
// The scenario aims these faults itself, beside the drawn ones. It is idle in a run without faults.
#include <fmt/format.h>

#include <optional>
#include <string>

#include "base/fault_point.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

namespace {

class QuickRestartsScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "quick-restarts"; }

  void start() override {
    if (context().options.fault_kinds.empty()) return;
    repeat(client_, kPauseMaxUs, [this] { write_unreplicated(); });
  }

 private:
  static constexpr uint64_t kPauseMaxUs = 300'000;
  static constexpr uint64_t kBetweenCutsUs = 2'500'000;
  static constexpr uint64_t kCutUs = 100'000;
  static constexpr uint64_t kDownMaxUs = 50'000;

  struct Write {
    size_t node = 0;
    PartitionIndex partition{0};
    Epoch epoch{0};
    uint64_t life = 0;  // of the process that has answered it
    // The last process that has started with a complete replica of that epoch, and its changes.
    uint64_t recovered_life = 0;
    uint64_t recovered_count = 0;
  };

  [[nodiscard]] const data::Partition* partition_at(size_t node, PartitionIndex index) {
    const data::Replicator* const replicator = replicator_of(world().machine(node));
    return replicator == nullptr ? nullptr : &partition_on(world().machine(node), index);
  }

  void play(FaultKind kind, size_t node, uint64_t lasts_us) {
    context().faults.begin(
        {.kind = kind, .node = node, .at_us = world().now_us(), .lasts_us = lasts_us});
  }

  [[nodiscard]] bool is_too_late() {
    return world().now_us() + kCutUs >= context().options.quiet_at_us();
  }

  void write_unreplicated() {
    if (world().now_us() < next_cut_us_ || !client_.is_idle() || is_too_late()) return;
    const std::string key = fmt::format("restart:{}", ++keys_);
    const std::optional<size_t> node = primary_of(key);
    if (!node || !copies_in_disorder(world()).empty()) return;
    const PartitionIndex index = newest_map(world())->partition_of(final_slot_of(world(), key));
    const data::Partition* const partition = partition_at(*node, index);
    if (partition == nullptr || !partition->is_led_here()) return;
    const Write write{.node = *node,
                      .partition = index,
                      .epoch = partition->entry().epoch,
                      .life = world().machine(*node).lives()};
    next_cut_us_ = world().now_us() + kBetweenCutsUs;
    client_.reconnect();
    client_.pin(node);
    play(FaultKind::partition_outbound, *node, kCutUs);
    send(client_, {{"CONSISTENCY", "WRITE", "ONE"}, {"INCR", key}},
         [this, write, mended_us = world().now_us() + kCutUs](const Replies& replies) {
           if (!replies[0].is_ok() || !replies[1].is_ok() || world().now_us() > mended_us) return;
           // During the cut, the connections to the new process would be delayed by a second.
           world().queue().schedule_at(mended_us + 1, [this, write] { restart_after(write); });
         });
  }

  // The write has run in its epoch only if the same process still leads that epoch.
  void restart_after(const Write& write) {
    const data::Partition* const partition = partition_at(write.node, write.partition);
    if (partition == nullptr || partition->entry().epoch != write.epoch) return;
    if (world().machine(write.node).lives() != write.life || is_too_late()) return;
    answered_ = write;
    // TCP would deliver the change again, even after the death of its sender.
    for (size_t other = 0; other < world().nodes(); ++other) {
      world().network().reset_connections(world().machine(write.node).host(),
                                          world().machine(other).host());
    }
    play(FaultKind::kill, write.node, client_.rng().between(1, kDownMaxUs));
  }

  void on_turn(Machine& machine) override {
    if (!answered_ || answered_->node != machine.index()) return;
    Write& write = *answered_;
    const data::Partition* const partition = partition_at(write.node, write.partition);
    if (partition == nullptr || machine.lives() == write.life) return;
    const topology::Partition& entry = partition->entry();
    if (entry.epoch > write.epoch && entry.primary.node != machine.control()->number()) {
      return answered_.reset();
    }
    const data::ReplicaState& state = partition->replica().state();
    if (write.recovered_life != machine.lives()) {
      if (!state.is_complete() || state.position.synced != write.epoch) return answered_.reset();
      write.recovered_life = machine.lives();
      write.recovered_count = state.position.count;
    }
    if (!partition->is_led_here()) return;
    if (!state.past.empty() && state.past.back().epoch == write.epoch) {
      check(write, state.past.back());
    }
    answered_.reset();
  }

  void check(const Write& write, const data::PastEpoch& ended) {
    QUORIS_REACHED("sim: a primary restarts after a write at ONE");
    if (ended.end >= write.recovered_count) return;
    complain(
        fmt::format("{} us: partition {}: {} has answered a write at ONE in epoch {}, but "
                    "keeps only {} of its {} changes after a restart",
                    world().now_us(), raw(write.partition), world().machine(write.node).name(),
                    raw(write.epoch), ended.end, write.recovered_count));
  }

  ScriptedClient& client_ = add_client();
  uint64_t keys_ = 0;
  uint64_t next_cut_us_ = 0;
  std::optional<Write> answered_;
};

}  // namespace

extern constexpr ScenarioRow kQuickRestartsScenario = {
    .name = "quick-restarts",
    .help = "a primary restarts after a write at ONE that no replica has, and keeps that write",
    .permille = 100,
    .make = &make_scenario<QuickRestartsScenario>};

}  // namespace quoris::sim
