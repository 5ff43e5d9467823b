// BatchedReads: runs reads that cover several partitions of this primary, and holds their replies.
//
// A batched read is an optimisation that may always fail: it runs only if all its partitions serve
// requests at once, it is refused at any new epoch, and its coordinator then asks each partition by
// itself. Its reply leaves when it has passed the ReplyGate of every partition.
// docs/internals/reads.md, "Batched reads".
#pragma once

#include <cstdint>
#include <vector>

#include "base/table_sizes.h"
#include "base/vector_queue.h"
#include "cluster/data/primary/reply_gate.h"

namespace quoris::data {

class BatchedReads {
 public:
  BatchedReads(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {
    bytes_.attach(context.unanswered_bytes());
  }

  // Runs the read or refuses it. REQUIRES: request.batched holds valid partitions.
  void run(NodeNumber from, const Request& request);
  // Sends the replies whose conditions are met.
  void release(uint64_t now_us);
  // Refuses the reads that have waited for too long.
  void tick();
  // Refuses all waiting reads. Called before any partition enters a new epoch.
  void refuse_all();
  // Drops the replies for a restarted node, because its new process reuses the request ids.
  void drop_replies_to(NodeNumber node);

  void report_tables(TableSizes& tables) const { tables.add("batched_reads", replies_.size()); }

 private:
  struct Part {
    PartitionIndex partition{0};
    uint64_t count = 0;  // the partition's change count right after the read
  };

  struct Reply {
    NodeNumber to{0};
    Answer answer;
    Level level = Level::quorum;
    uint64_t watched = 0;  // from Watcher::on_read(), for the simulator
    uint64_t round = 0;    // the round that confirms the epoch; 0 if none
    uint64_t ticks = 0;
    size_t bytes = 0;
    std::vector<Part> waiting;  // the partitions that don't meet the read's level yet
  };

  [[nodiscard]] bool can_run(const Request& request) const;
  [[nodiscard]] bool passes(Reply& reply, uint64_t now_us);
  void send(Reply& reply, Outcome outcome);

  Context& context_;
  const Partitions& partitions_;
  VectorQueue<Reply> replies_;
  Tally bytes_;
};

}  // namespace quoris::data
