// PartitionRefusals: the reasons for which the locked partitions of a batch refuse commands.
//
// A request obeys only the partitions that it uses, so it gets the same reply in any batch. Pure.
#pragma once

#include <map>
#include <vector>

#include "cluster/data/transactions/lock_set.h"

namespace quoris::data {

class PartitionRefusals {
 public:
  struct OfRequest {
    member::Refusals refusals;
    // The refusing partitions that the request is not known to need. If it uses one after all, it
    // has to run again.
    std::vector<PartitionIndex> ignored;  // ascending
  };

  void add(PartitionIndex partition, const member::Refusals& refusals);

  // Sets the refusals for requests that are not known to need any partition.
  void set_for_keyless(const member::Refusals& refusals) { for_keyless_ = refusals; }

  [[nodiscard]] OfRequest of(const Needs& needs) const;

 private:
  std::map<PartitionIndex, member::Refusals> refusing_;
  member::Refusals for_keyless_;
};

[[nodiscard]] inline bool is_keyless(const Needs& needs) {
  return needs.keys.empty() && !needs.is_whole;
}

}  // namespace quoris::data
