#include "cluster/data/transactions/transaction_queue.h"

#include <algorithm>

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::data {

namespace {

constexpr size_t kWaitingTransactionsMax = 10'000;
constexpr size_t kWaitingTransactionBytesMax = size_t{64} << 20;

// A larger batch shares its round trips among more requests, but holds its locks for longer.
constexpr size_t kBatchRequestsMax = 256;

}  // namespace

bool TransactionQueue::has_room() const {
  return waiting_.size() < kWaitingTransactionsMax && bytes_ < kWaitingTransactionBytesMax &&
         !QUORIS_FAULT_POINT("data: the primary is overloaded");
}

void TransactionQueue::add(Transaction&& transaction) {
  bytes_ += transaction.request.content.size();
  waiting_.push_back(std::move(transaction));
}

void TransactionQueue::put_back(Transactions& transactions) {
  if (std::ranges::any_of(transactions, &Transaction::is_cancelled)) {
    QUORIS_REACHED("data: a cancelled transaction leaves its batch");
  }
  if (!QUORIS_PLANTED("transactions: a cancellation during a batch is forgotten")) {
    transactions.remove_if([](const Transaction& one) { return one.is_cancelled; });
  }
  for (const Transaction& one : transactions) bytes_ += one.request.content.size();
  waiting_.splice(waiting_.begin(), transactions);
}

bool TransactionQueue::has_room_in(const Transactions& batch) {
  return batch.empty() || (batch.size() < kBatchRequestsMax && !batch.front().runs_alone);
}

bool TransactionQueue::fits(const Transaction& transaction, const Transactions& batch) {
  return batch.empty() || (!transaction.runs_alone && transaction.level() == batch.front().level());
}

bool TransactionQueue::keeps_order() {
  return !QUORIS_PLANTED("transactions: a request overtakes one that waits for a partition");
}

}  // namespace quoris::data
