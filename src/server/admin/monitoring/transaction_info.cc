#include "server/admin/monitoring/transaction_info.h"

#include "cluster/member/replication.h"
#include "server/admin/modules.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

void write_transactions_section(Modules& node, InfoWriter& out) {
  const member::Replication* const replication = node.runtime.replication();
  const member::TransactionStats stats =
      replication == nullptr ? member::TransactionStats() : replication->transaction_stats();
  out.add("transaction_batches", stats.batches);
  out.add("transaction_requests", stats.requests);
  out.add("transaction_reruns", stats.reruns);
  out.add("transaction_aborts", stats.aborts);
  out.add("transaction_borrowed_bytes", stats.borrowed_bytes);
  out.add("transaction_waits", stats.waits);
  out.add("transaction_redirects", stats.redirects);
  out.add("transaction_losses", stats.losses);
  out.add("transaction_queued", stats.queued);
  out.add("transaction_locked_keys", stats.locked_keys);
  out.add("transaction_prepare_records", stats.prepare_records);
  out.add("transaction_commit_records", stats.commit_records);
}

}  // namespace quoris::server
