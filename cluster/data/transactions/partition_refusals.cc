#include "cluster/data/transactions/partition_refusals.h"

#include <algorithm>

#include "base/planted.h"

namespace quoris::data {

void PartitionRefusals::add(PartitionIndex partition, const member::Refusals& refusals) {
  if (refusals.is_out_of_memory || !refusals.of_writes.empty() || !refusals.of_all.empty()) {
    refusing_[partition].add(refusals);
  }
}

PartitionRefusals::OfRequest PartitionRefusals::of(const Needs& needs) const {
  OfRequest result;
  if (is_keyless(needs)) result.refusals = for_keyless_;
  for (const auto& [partition, refusals] : refusing_) {
    const bool is_needed =
        needs.is_whole ||
        std::ranges::find(needs.keys, partition, &Needs::Key::partition) != needs.keys.end();
    if (is_needed || QUORIS_PLANTED("overload: a refusal applies to the whole batch")) {
      result.refusals.add(refusals);
    } else if (!QUORIS_PLANTED("overload: a key that another request has locked is not refused")) {
      result.ignored.push_back(partition);
    }
  }
  return result;
}

}  // namespace quoris::data
