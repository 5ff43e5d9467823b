#include "cluster/data/transactions/transaction_queue.h"

#include <algorithm>
#include <iterator>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/transactions/run_budget.h"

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

bool Transaction::is_in_one_slot(const KeyLayout& layout) const {
  if (needs.is_whole || needs.keys.empty()) return false;
  if (needs.keys.size() == 1) return true;
  const Slot slot = layout.slot_of(needs.keys.front().name);
  return std::ranges::all_of(
      needs.keys, [&](const Needs::Key& key) { return layout.slot_of(key.name) == slot; });
}

bool Transaction::is_exempt_from_limit(const KeyLayout& layout) const {
  if (!names_keys || needs.is_whole || needs.keys.empty()) return false;
  return is_splittable || is_in_one_slot(layout);
}

void TransactionQueue::add(Transaction&& transaction) {
  bytes_ += transaction.queued_bytes();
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
  if (arrivals_.empty()) return;
  if (!std::ranges::is_sorted(arrivals_, has_earlier_round)) arrivals_.sort(has_earlier_round);
  // Most arrivals belong at the end, and a merge would visit the whole queue.
  auto later = waiting_.end();
  while (later != waiting_.begin() && has_earlier_round(arrivals_.front(), *std::prev(later)))
    --later;
  Transactions tail;
  tail.splice(tail.end(), waiting_, later, waiting_.end());
  tail.merge(arrivals_, has_earlier_round);
  waiting_.splice(waiting_.end(), tail);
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
  for (const Transaction& one : transactions) bytes_ += one.queued_bytes();
  transactions.sort(has_earlier_round);
  transactions.merge(waiting_, has_earlier_round);
  waiting_.swap(transactions);
}

size_t TransactionQueue::weight_of(const Transaction& transaction) {
  return transaction.request.content.size() + transaction.needs.keys.size() * sizeof(LockSet::Key);
}

bool TransactionQueue::has_room_in(const Transactions& batch, size_t weight,
                                   size_t bytes_max) const {
  if (batch.empty()) return true;
  if (is_delegating_) {
    return batch.size() < QUORIS_LIMIT("overload: tiny batches", delegated_max_, 8) &&
           batch.size() < delegated_max_ && weight < bytes_max;
  }
  const size_t large = weight < kLargeBatchWeight ? 2 * last_batch_size_ : 0;
  const size_t size_max = std::clamp(large, kBatchRequests, kLargeBatchRequests);
  return batch.size() < QUORIS_LIMIT("overload: tiny batches", size_max, 8) &&
         !batch.front().runs_alone;
}

bool TransactionQueue::fits(const Transaction& transaction, const Transactions& batch) const {
  if (batch.empty()) return true;
  if (is_delegating_) return transaction.is_delegable();
  return !transaction.needs_primary() && !transaction.runs_alone &&
         transaction.level() == batch.front().level();
}

// Commands run beside the transactions that are due, because a pipeline that alternates between the
// two would otherwise need a batch for each.
bool TransactionQueue::begins_delegation(Transactions::const_iterator first) const {
  if (first->needs_primary()) return true;
  for (size_t left = kBatchRequests; left > 0 && first != waiting_.end(); --left, ++first) {
    if (!first->is_delegable()) return false;
  }
  return true;
}

// The aim is half of the budget. A small load says too little for an estimate.
void TransactionQueue::resize_delegation(size_t commands, uint32_t load) {
  constexpr uint32_t kAim = RunBudget::kFullLoad / 2;
  constexpr uint32_t kGrowthMax = 4;
  const size_t wanted =
      load * kGrowthMax < kAim ? kGrowthMax * delegated_max_ : commands * kAim / load;
  delegated_max_ = std::clamp<size_t>(wanted, 1, kDelegatedMax);
}

bool TransactionQueue::keeps_order() {
  return !QUORIS_PLANTED("transactions: a request overtakes one that waits for a partition");
}

}  // namespace quoris::data
