// Sites: the run's cluster (site 0) and a distant cluster or standalone node (site 1).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "sim/clients/scripted_client.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

class Sites {
 public:
  static constexpr uint64_t kRoundTripUs = 80'000;

  explicit Sites(const Scenario::Context& context);

  [[nodiscard]] World& operator[](size_t site) { return site == 0 ? first_ : second_; }

  // Returns the command that makes the other site follow this one.
  [[nodiscard]] Words replicaof(size_t site);

  // Returns true if all nodes serve and all replicas are in sync.
  [[nodiscard]] bool is_up(size_t site);

  // Returns the source, if both sites are up and all their nodes agree on settled roles.
  [[nodiscard]] std::optional<size_t> source();

  [[nodiscard]] bool has_stopped_link();

  // Returns the node that owns the site's journal, or that holds its link. REQUIRES: is_up(site).
  [[nodiscard]] Machine& owner(size_t site);
  [[nodiscard]] Machine& holder(size_t site);

  // Kills the process, and restarts it after that time.
  void crash(Machine& machine, uint64_t lasts_us);
  // Partitions the sites from each other. With `resets`, the bytes on their way are lost.
  void separate(uint64_t lasts_us, bool resets);

  // Returns the contents of all files in which the site has saved diverged writes.
  [[nodiscard]] std::string saved_tails(size_t site);

 private:
  void for_each_link(const std::function<void(HostId, HostId)>& visit);
  [[nodiscard]] bool has_role(size_t site, bool is_source);

  World& first_;
  FaultDriver& faults_;
  World second_;
  uint64_t disturbed_until_us_ = 0;
};

}  // namespace quoris::sim
