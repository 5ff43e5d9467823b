// LocalRuns: admits the commands that run in place, because this node is their primary. A reply
// that has to wait for replicas becomes an open request of the coordinator.
//
// docs/internals/requests.md, "Order" and "Segments".
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cluster/data/access_sync.h"
#include "cluster/data/coordinator/connection_order.h"
#include "cluster/data/coordinator/coordinator.h"
#include "cluster/data/partition.h"
#include "cluster/data/primary/admission.h"

namespace quoris::data {

// member::Requests describes the methods.
class LocalRuns {
 public:
  LocalRuns(Context& context, const Partitions& partitions, Admission& admission,
            ConnectionOrder& order, Coordinator& coordinator, AccessSync& access_sync)
      : context_(context),
        partitions_(partitions),
        admission_(admission),
        order_(order),
        coordinator_(coordinator),
        access_sync_(access_sync) {}

  [[nodiscard]] std::optional<LocalRun> run_woken(const Command& command, std::string& reply);

  [[nodiscard]] std::optional<LocalRun> begin_run(PartitionIndex partition, uint64_t connection,
                                                  Level read, Level write, bool is_read);

  [[nodiscard]] bool is_settled(PartitionIndex partition, const LocalRun& run, uint64_t now_us) {
    return at(partition).leadership().runner().is_settled(run, now_us);
  }

  void settle_later(Command&& command, const LocalRun& run, Ended&& ended);

  [[nodiscard]] bool is_behind_request(PartitionIndex partition, uint64_t connection);
  [[nodiscard]] LocalRun continue_run(PartitionIndex partition, Level read, Level write,
                                      bool is_read);

  [[nodiscard]] member::RunResult result_of(PartitionIndex partition, const LocalRun& run) {
    return at(partition).leadership().runner().result_of(run);
  }

  void settle_segment(Command&& summary, member::Segment& segment, const member::RunResult& result,
                      Ended&& ended);

  // Called when a script that ran in place was undone.
  void note_redirected(uint64_t script);

 private:
  [[nodiscard]] Partition& at(PartitionIndex index) const { return *partitions_[raw(index)]; }

  Context& context_;
  const Partitions& partitions_;
  Admission& admission_;
  ConnectionOrder& order_;
  Coordinator& coordinator_;
  AccessSync& access_sync_;
};

}  // namespace quoris::data
