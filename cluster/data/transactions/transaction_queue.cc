#include "cluster/data/transactions/transaction_queue.h"

#include <algorithm>

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::data {

namespace {

// A larger batch shares its round trips among more requests, but holds its locks for longer.
constexpr size_t kBatchRequestsMax = 256;

bool has_earlier_round(const Transaction& one, const Transaction& other) {
  return one.round < other.round;
}

}  // namespace

void TransactionQueue::add(Transaction&& transaction) {
  bytes_ += transaction.request.content.size();
  uint64_t& last_round = last_rounds_[transaction.connection()];
  last_round = std::max(last_round, round_) + 1;
  if (!QUORIS_PLANTED("overload: transactions run in the order of arrival")) {
    transaction.round = last_round;
  }
  arrivals_.push_back(std::move(transaction));
}

void TransactionQueue::merge_arrivals() {
  arrivals_.sort(has_earlier_round);
  waiting_.merge(arrivals_, has_earlier_round);
}

void TransactionQueue::note_served(const Transactions& batch) {
  for (const Transaction& one : batch) round_ = std::max(round_, one.round);
  std::erase_if(last_rounds_,
                [this](const auto& one) { return one.second <= round_ || size() == 0; });
}

void TransactionQueue::put_back(Transactions& transactions) {
  if (std::ranges::any_of(transactions, &Transaction::is_cancelled)) {
    QUORIS_REACHED("data: a cancelled transaction leaves its batch");
  }
  if (QUORIS_PLANTED("transactions: a cancellation during a batch is forgotten")) {
    for (Transaction& one : transactions) one.is_cancelled = false;
  }
  transactions.remove_if([](const Transaction& one) { return one.is_cancelled; });
  for (const Transaction& one : transactions) bytes_ += one.request.content.size();
  transactions.sort(has_earlier_round);
  transactions.merge(waiting_, has_earlier_round);
  waiting_.swap(transactions);
}

bool TransactionQueue::has_room_in(const Transactions& batch) {
  const size_t size_max = QUORIS_LIMIT("overload: tiny batches", kBatchRequestsMax, 8);
  return batch.empty() || (batch.size() < size_max && !batch.front().runs_alone);
}

bool TransactionQueue::fits(const Transaction& transaction, const Transactions& batch) {
  return batch.empty() || (!transaction.runs_alone && transaction.level() == batch.front().level());
}

bool TransactionQueue::keeps_order() {
  return !QUORIS_PLANTED("transactions: a request overtakes one that waits for a partition");
}

}  // namespace quoris::data
