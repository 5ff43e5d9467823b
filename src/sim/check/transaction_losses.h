// TransactionLosses: what the losses that losses.h allows mean for transactions across partitions.
//
// A loss in a key's own partition may take that partition's half of a transaction. A loss in the
// sequencer's partition may take a commit record, and with it all halves that were not yet applied.
// A half may be applied long after its client was answered, so the last write of each key counts
// as well as the times that clients know.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "sim/check/losses.h"
#include "sim/observer.h"

namespace quoris::sim {

class TransactionLosses final : public Observer {
 public:
  // Watches the keys that begin with `prefix`.
  TransactionLosses(World& world, Losses& losses, std::string prefix);

  // True if transactions that clients ran in that period may have lost their writes to `key`.
  // Counts an excuse, so ask only when something is wrong.
  [[nodiscard]] bool excuses(std::string_view key, uint64_t from_us, uint64_t to_us);

 private:
  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override;

  World& world_;
  Losses& losses_;
  std::string prefix_;
  std::map<std::string, uint64_t, std::less<>> written_us_;  // by key: the last write at a primary
};

}  // namespace quoris::sim
