// ReleaseChecker: a member of an older release receives and stores only what that release knows
// (releases.h), and in the end every node knows that the upgrade is complete.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <tuple>

#include "cluster/member/contract/message_watcher.h"
#include "sim/upgrade/rolling_upgrade.h"

namespace quoris::sim {

class ReleaseChecker final : public Checker, private member::MessageWatcher {
 public:
  ReleaseChecker(World& world, const RollingUpgrade& upgrade);
  ~ReleaseChecker() override;

  [[nodiscard]] std::string_view name() const override { return "releases"; }

 private:
  void on_bus_message(std::string_view message) override;
  void on_notification(uint8_t kind) override;
  void on_item(std::string_view bytes) override;

  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override;
  void on_turn(Machine& machine) override;
  void on_rest() override;

  void check_request(std::string_view content);
  void check_raft_log(Machine& machine);
  void check_received(WireFamily family, uint64_t ordinal);
  void check(const Machine& machine, WireFamily family, uint64_t ordinal);

  const RollingUpgrade& upgrade_;
  MessageWatcher* watcher_before_;
  std::map<size_t, uint64_t> raft_checked_;  // by machine: a log index
  // Each machine reports an ordinal only once.
  std::set<std::tuple<size_t, WireFamily, uint64_t>> reported_;
};

}  // namespace quoris::sim
