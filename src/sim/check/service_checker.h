// ServiceChecker: while the cluster is calm, no client of any scenario gets an error that reports
// an outage ("no error without a fault"), and none waits long for a reply ("no starvation").
//
// The cluster becomes calm when every fault's grace period has ended and all replicas are in sync.
// It stays calm until the next fault. So nothing that the cluster does by itself, such as an
// election or a primary transfer, excuses an error, and neither does the load of other clients.
// The exceptions are a request that a fault point has hit, and a refused write at ALL during a
// resync that a tiny backlog causes.
#pragma once

#include <cstdint>
#include <string_view>

#include "sim/faults/disturbances.h"
#include "sim/observer.h"
#include "sim/search/fault_point_hits.h"

namespace quoris::sim {

// Returns true if a primary with a tiny backlog runs a Merkle resync for a replica that has yet to
// join its epoch. The epoch's first write may overflow such a backlog before the replica reports.
[[nodiscard]] bool has_outrun_tiny_backlog(World& world);

class ServiceChecker final : public Checker {
 public:
  // The longest wait for a connection's next reply, unless the command blocks on purpose.
  static constexpr uint64_t kWaitMaxUs = 2'000'000;

  ServiceChecker(World& world, const Disturbances& disturbances, const FaultPointHits& hits)
      : Checker(world), disturbances_(disturbances), hits_(hits) {}

  [[nodiscard]] std::string_view name() const override { return "service"; }

  // Returns a time in the far future while the cluster is not calm.
  [[nodiscard]] uint64_t calm_since_us() const { return calm_since_us_; }

 private:
  static constexpr uint64_t kNever = ~uint64_t{0};

  void on_turn(Machine& machine) override;
  void on_client_reply(const ReplyEvent& reply) override;
  void on_operation(const Operation& operation) override;

  void on_fault(const FaultEvent& /*fault*/) override { note_fault(); }

  void note_fault();
  void watch_promotion(Machine& machine);
  [[nodiscard]] bool is_disturbed();

  const Disturbances& disturbances_;
  const FaultPointHits& hits_;
  uint64_t faulty_until_us_ = 0;  // the end of the last fault that Disturbances may not know
  uint64_t calm_since_us_ = kNever;
  uint64_t next_check_us_ = 0;
  uint64_t outrun_until_us_ = 0;   // the end of the last resync that a tiny backlog caused
  uint64_t promotion_offset_ = 0;  // what a promoting cluster has applied of its stored stream
  uint64_t promotion_advanced_us_ = 0;
};

}  // namespace quoris::sim
