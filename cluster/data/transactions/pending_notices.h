// PendingNotices: one round of `pending` answers to requests that wait behind long commands.
//
// Such an answer restarts the timeouts of its whole lane, so each connection gets only one.
// docs/internals/transactions.md, "Long scripts".
#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include "base/planted.h"
#include "cluster/data/context.h"
#include "cluster/data/primary/progress.h"

namespace quoris::data {

class PendingNotices {
 public:
  explicit PendingNotices(Context& context) : context_(context) {}

  // Returns false if the sequencer's partition seems to have lost its quorum. Requests must then
  // time out, even while long commands run elsewhere.
  [[nodiscard]] static bool is_progress_possible(const Context& context) {
    const topology::Partition* const entry = context.entry(kSequencerPartition);
    return entry != nullptr && is_majority(entry->replicas, [&](NodeNumber node) {
             return node == context.self() || context.peers().is_linked(node) ||
                    context.busy().is_busy(node);
           });
  }

  // Ignores requests without RetryInfo.
  void send(NodeNumber to, const Request& request) {
    if (!request.retry || !notified_.insert({to, request.retry->connection}).second) return;
    if (QUORIS_PLANTED("transactions: a request times out behind a long script")) return;
    context_.answer(
        to,
        {.id = request.id, .attempt = request.attempt, .outcome = Outcome::pending, .reply = {}});
  }

 private:
  Context& context_;
  std::set<std::pair<NodeNumber, uint64_t>> notified_;
};

}  // namespace quoris::data
