// Prefetcher: loads the memory that the next messages will touch into the CPU's cache.
//
// With many partitions nearly every message belongs to another one, and handling it alone would
// miss the cache a dozen times in a row. Each step here follows one pointer for all messages of a
// group, so that their misses overlap. It changes nothing, and trusts nothing that it reads.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "cluster/data/context.h"
#include "store/key_prefetch.h"

namespace quoris::data {

class Prefetcher {
 public:
  Prefetcher(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions), keys_(context.parts().store) {}

  // Prefetches for encoded messages. REQUIRES: there are at most Pipe::kPreviewedMax.
  void for_items(NodeNumber from, std::span<const std::string_view> items);
  void for_acknowledgements(std::span<const Acknowledged> acknowledgements) const;
  // Prefetches for the steps of a batch at the front of this node's own mailbox.
  void for_own_steps();
  // Prefetches the state of these partitions.
  void for_partitions(std::span<const PartitionIndex> partitions) const;

 private:
  struct Touched {
    const Partition* partition = nullptr;
    NodeNumber coordinator{0};
  };

  [[nodiscard]] bool is_worthwhile(PartitionIndex partition) const;
  void add_partition(PartitionIndex partition, NodeNumber coordinator);
  void load_partitions(int step) const;
  void add_item(NodeNumber from, std::string_view item);
  void add_mutations(std::string_view batch);
  // `action` is an index into StepAction.
  void add_step(PartitionIndex partition, uint64_t action);
  void add_key_of(PartitionIndex partition, std::string_view command);
  void add_locked_key(PartitionIndex partition, DbIndex database, std::string_view key);
  // Prefetches all that was added.
  void load();

  Context& context_;
  const Partitions& partitions_;
  store::KeyPrefetch keys_;
  std::vector<Touched> touched_;
  std::vector<PartitionIndex> applying_;
  std::vector<store::Mutation> mutations_;
  store::Mutation first_;
};

}  // namespace quoris::data
