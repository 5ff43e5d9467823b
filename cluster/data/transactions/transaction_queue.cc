#include "cluster/data/transactions/transaction_queue.h"

#include <algorithm>

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::data {

namespace {

// A larger batch shares its round trips and records among more requests, but holds its locks for
// longer. A batch exceeds the usual size only up to twice the size of the last one, so requests
// that are too slow for one run lock no keys in vain. Its locks must then also stay well below the
// lowest `transaction-size-limit`.
constexpr size_t kBatchRequests = 256;
constexpr size_t kLargeBatchRequests = 1024;
constexpr size_t kLargeBatchWeight = size_t{512} << 10;

// More requests of a connection per round need fewer writes to sockets, but make a round longer.
constexpr size_t kRequestsPerTurn = 8;

bool has_earlier_round(const Transaction& one, const Transaction& other) {
  return one.round < other.round;
}

}  // namespace

bool Transaction::is_exempt_from_limit(const KeyLayout& layout) const {
  if (!names_keys || needs.is_whole || needs.keys.empty()) return false;
  const Slot slot = layout.slot_of(needs.keys.front().name);
  return is_splittable || std::ranges::all_of(needs.keys, [&](const Needs::Key& key) {
           return layout.slot_of(key.name) == slot;
         });
}

void TransactionQueue::add(Transaction&& transaction) {
  bytes_ += transaction.request.content.size();
  Turn& turn = turns_[transaction.connection()];
  if (turn.round <= round_ ||
      turn.requests >= QUORIS_LIMIT("overload: tiny batches", kRequestsPerTurn, 1)) {
    turn = {.round = std::max(turn.round, round_) + 1};
  }
  ++turn.requests;
  if (!QUORIS_PLANTED("overload: transactions run in the order of arrival")) {
    transaction.round = turn.round;
  }
  arrivals_.push_back(std::move(transaction));
}

void TransactionQueue::merge_arrivals() {
  arrivals_.sort(has_earlier_round);
  waiting_.merge(arrivals_, has_earlier_round);
}

void TransactionQueue::note_served(const Transactions& batch) {
  for (const Transaction& one : batch) round_ = std::max(round_, one.round);
  last_batch_size_ = batch.size();
  std::erase_if(turns_,
                [this](const auto& one) { return one.second.round <= round_ || size() == 0; });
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

size_t TransactionQueue::weight_of(const Transaction& transaction) {
  return transaction.request.content.size() + transaction.needs.keys.size() * sizeof(LockSet::Key);
}

bool TransactionQueue::has_room_in(const Transactions& batch, size_t weight) const {
  if (batch.empty()) return true;
  const size_t large = weight < kLargeBatchWeight ? 2 * last_batch_size_ : 0;
  const size_t size_max = std::clamp(large, kBatchRequests, kLargeBatchRequests);
  return batch.size() < QUORIS_LIMIT("overload: tiny batches", size_max, 8) &&
         !batch.front().runs_alone;
}

bool TransactionQueue::fits(const Transaction& transaction, const Transactions& batch) {
  return batch.empty() || (!transaction.runs_alone && transaction.level() == batch.front().level());
}

bool TransactionQueue::keeps_order() {
  return !QUORIS_PLANTED("transactions: a request overtakes one that waits for a partition");
}

}  // namespace quoris::data
