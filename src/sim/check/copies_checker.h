// CopiesChecker: a cluster that keeps its data together has it everywhere alike.
//
//  - Copies of a partition that say of themselves that they are whole, and stand at the same place,
//    have the same entries, whenever each of them came there.
//  - Soon after the last fault each partition has a primary that serves, and all its replicas are
//    in line; and so it is in the end, all of them at one place, where the plan wants them.
// docs/internals/protocol.md, "Terms".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/data/replica/replica_state.h"
#include "cluster/data/replicator.h"
#include "sim/observer.h"

namespace quoris::sim {

class CopiesChecker final : public Checker {
 public:
  // So long after the last fault all copies have to be in line: who was dead is up again within ten
  // seconds (ClusterChecker), and then it gets what it missed.
  static constexpr uint64_t kInLineUs = 12'000'000;

  // The simulator damages the values of such keys, so only their versions are compared.
  static constexpr std::string_view kDamagedKeyPrefix = "damaged:";

  using Checker::Checker;

  [[nodiscard]] std::string_view name() const override { return "copies"; }

  // After the last fault, until all was in line.
  [[nodiscard]] uint64_t settled_after_us() const { return settled_after_us_; }

 private:
  static constexpr uint64_t kLookUs = 20'000;

  // Places of a partition whose entries are remembered.
  static constexpr size_t kPlacesMax = 2'000;

  // Values are hashed at one position in so many, because that reads the whole partition.
  static constexpr uint64_t kEntriesEvery = 16;

  struct Seen {
    uint64_t digest = 0;                // of the versions
    std::optional<uint64_t> entries{};  // a hash of the values too
    size_t node = 0;
    uint64_t at_us = 0;
  };

  // A copy as it was looked at last: it needs no look while it is the same.
  struct Looked {
    data::Position position;
    uint64_t digest = 0;

    bool operator==(const Looked&) const = default;
  };

  void on_turn(Machine& machine) override;
  void on_quiet() override;
  void on_rest() override;

  // `all`: also copies that are in line, as nearly all are all the time.
  void look_at(Machine& machine, bool all);
  void look_at(Machine& machine, PartitionIndex partition, const data::ReplicaState& replica_state);

  std::map<size_t, uint64_t> next_look_us_;                        // by machine
  std::map<std::pair<size_t, PartitionIndex>, Looked> looked_;     // by machine
  std::map<PartitionIndex, std::map<data::Position, Seen>> seen_;  // by partition and place
  uint64_t quiet_at_us_ = 0;                                       // 0: faults go on
  uint64_t link_backlog_us_ = 0;                                   // slow links outlast the faults
  uint64_t settled_after_us_ = 0;                                  // 0: not yet
  bool has_complained_ = false;
  bool is_at_rest_ = false;
};

}  // namespace quoris::sim
