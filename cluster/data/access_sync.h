// AccessSync: tells replicas how recently or how often keys were used, so that the next primary
// evicts the same cold keys as this one would.
//
// A read changes a key's LRU or LFU clock only where it runs. A replica sends the clocks that its
// reads have changed to the primary, at each tick. The primary scans its partitions in the
// background and sends the clocks of the keys that were used since the last scan, or all clocks if
// a replica is new. Replicas send all theirs to a new primary process. The receiver keeps the
// hotter of the two clocks. So the messages need no order and no epoch, and a scan goes on after
// its partition was handed over.
//
// Without an LRU or LFU policy only OBJECT IDLETIME needs the clocks. Then only replicas send them,
// and only those of their own reads.
// docs/internals/load.md, "Memory".
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/partition.h"
#include "store/store.h"

namespace quoris::data {

class AccessSync {
 public:
  AccessSync(Context& context, store::Store& store, const Partitions& partitions, uint16_t capacity)
      : context_(context),
        store_(store),
        partitions_(partitions),
        scans_(capacity),
        reads_(capacity) {}

  // Notes that a command runs in the partition.
  void note_used(PartitionIndex partition) { scans_[raw(partition)].is_used = true; }

  // Returns true if a local read must call note_read(). Otherwise a scan will find its keys.
  [[nodiscard]] bool begin_read(PartitionIndex partition);

  // Notes that a local read has changed a key's clock to `access`.
  void note_read(PartitionIndex partition, DbIndex database, std::string_view key, uint32_t access);

  // Moves the partition to the front of the scan queue. Used when the partition is about to get
  // another primary, because this process may exit soon afterwards.
  void hurry(PartitionIndex partition);

  void tick();

  // Called when `node` has restarted. It has lost its LRU and LFU clocks and needs a full scan.
  void on_restart(NodeNumber node);

  // Applies access clocks received from another node. Returns false if the message is malformed.
  [[nodiscard]] bool on_clocks(const AccessClocks& clocks);

 private:
  struct Scan {
    // Nodes that have all access clocks, or get them from the running scan.
    std::vector<NodeNumber> receivers;
    uint16_t database = 0;
    uint64_t cursor = 0;
    uint64_t began_us = 0;
    uint64_t since_us = 0;    // keys that were last used before this are skipped
    uint64_t skipped_us = 0;  // the first local read since `began_us` that was not reported, or 0
    bool is_full = false;     // the scan sends the access clock of every key
    bool is_running = false;
    bool is_used = false;  // a command has run since the scan began
  };

  [[nodiscard]] std::vector<NodeNumber> receivers_of(Partition& partition) const;
  [[nodiscard]] bool can_send_to(NodeNumber node) const;
  // Starts a scan of the partition if a replica lacks access clocks or keys were used.
  void plan(PartitionIndex partition);
  // Starts a scan for the keys of the local reads that were not reported.
  void plan_for_skipped_reads(PartitionIndex partition);
  // Scans and sends until the budget of this tick is spent.
  void work();
  [[nodiscard]] bool scan_some(PartitionIndex partition);
  void send_to_primary(AccessClocks& clocks);

  Context& context_;
  store::Store& store_;
  const Partitions& partitions_;
  std::vector<Scan> scans_;
  std::vector<AccessClocks> reads_;  // by partition: what local reads have changed in this tick
  size_t read_bytes_ = 0;
  std::deque<PartitionIndex> running_;
  uint64_t planned_us_ = 0;
  size_t spent_ = 0;  // keys scanned since the last tick
};

}  // namespace quoris::data
