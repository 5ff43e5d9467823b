#include "cluster/data/transactions/value_fetcher.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/fault_point.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

namespace {

// Fractions of `transaction-size-limit`; the second is one of fetch_limit().
constexpr uint64_t kSmallValueDivisor = 64;  // a value up to this size is small
constexpr uint64_t kSmallValuesDivisor = 2;  // the total of the small values of a batch
constexpr uint64_t kPinnedValueDivisor = 4;  // fetching a larger value pins its partition

// Fractions of the sequencer's free memory. A fetch makes three copies at either end, and the
// primary also stores the value. A node whose replicas are catching up may be far emptier than it.
constexpr uint64_t kFetchedDivisor = 4;
constexpr uint64_t kCatchingUpDivisor = 32;

// A command that its primary can run fetches no more. Beyond that, a batch of its own costs less.
constexpr uint64_t kDelegableFetchBytesMax = uint64_t{64} << 10;

// The minimum lets a full node fetch small queues, so that consumers can drain them.
uint64_t affordable_bytes(const Context& context, const ValueCache& cache, uint64_t divisor) {
  return std::max<uint64_t>((context.transactions().free_memory() + cache.memory()) / divisor,
                            context.parts().waiting_bytes_max);
}

}  // namespace

uint64_t fetch_limit(const Context& context, const ValueCache& cache) {
  return std::min<uint64_t>(context.parts().transaction_bytes_max,
                            affordable_bytes(context, cache, kFetchedDivisor));
}

StepAction ValueFetcher::complete(const LockSet::Share& share, LockStep step) {
  const PartitionIndex partition = share.partition;
  const bool is_remote = !has_local_replica(context_, partition) ||
                         QUORIS_FAULT_POINT("data: the sequencer borrows values that it has");
  step.bytes_max = limit();
  for (size_t i = 0; i < step.keys.size(); ++i) {
    LockSet::Key& key = *share.requested[i];
    if (!is_remote && !key.is_lacking) continue;
    step.needs_values = true;
    key.asked = key.wanted;
    step.keys[i].cached = raw(cache_.use(key.database, key.name, context_.busy().working_us()));
    key.was_cached = step.keys[i].cached != 0;
  }
  // With a local replica the versions are enough, unless the values' sizes must renew a pin.
  if (!step.needs_values && !pins_.is_pinned(partition)) return step;
  step.fetches.reserve(step.keys.size());
  for (const LockSet::Key* const key : share.requested) step.fetches.push_back(key->asked);
  if (!QUORIS_FAULT_POINT("data: no value is fetched before it is read")) {
    const uint64_t budget = bytes_max_ / kSmallValuesDivisor;
    step.small_value_bytes = limit() / kSmallValueDivisor;
    step.small_total_bytes = (budget - std::min(budget, received_bytes_)) / locks_.shares().size();
  }
  return SelectiveLockStep{std::move(step)};
}

void ValueFetcher::on_grant(const LockSet::Share& share, const Grant& grant) {
  received_bytes_ += grant.values.size();
  for (const LockSet::Key* const key : share.requested) {
    if (key->wanted == ValueFetch::never || key->bytes() <= limit() / kSmallValueDivisor) continue;
    pins_.renew(share.partition);
    // A cached value grows without being fetched again.
    const bool is_fetched = key->was_cached || key->asked == ValueFetch::always;
    if (is_fetched && key->bytes() > limit() / kPinnedValueDivisor) {
      pins_.request(share.partition, share.partition_bytes);
    }
  }
}

Transactions ValueFetcher::fetch_lacking(Transactions& requests) {
  Transactions leaving;
  std::set<std::pair<NodeNumber, uint64_t>> held;
  for (auto next = requests.begin(); next != requests.end();) {
    const auto one = next++;
    if (!held.contains(one->connection()) && fetch_for(*one)) continue;
    held.insert(one->connection());
    leaving.splice(leaving.end(), requests, one);
  }
  return leaving;
}

bool ValueFetcher::fetch_for(Transaction& transaction) {
  std::vector<uint64_t>& lacking = transaction.needs.lacking;
  std::ranges::sort(lacking);
  lacking.erase(std::unique(lacking.begin(), lacking.end()), lacking.end());
  uint64_t bytes = 0;
  uint64_t new_bytes = 0;
  for (const uint64_t id : lacking) {
    const LockSet::Key& key = *locks_.find(id);
    bytes += key.bytes();
    if (key.wanted != ValueFetch::always) new_bytes += key.bytes();
  }
  if (transaction.venue != Venue::sequencer && bytes > kDelegableFetchBytesMax) {
    QUORIS_REACHED("data: a command with a large value leaves its batch");
    transaction.venue = std::max(transaction.venue, Venue::primary);
    return false;
  }
  if (await_unaffordable(transaction)) return false;
  if (bytes > bytes_max_ && !transaction.is_exempt_from_limit(context_.key_layout())) {
    await_replicas(transaction, bytes);
    return false;
  }
  if (new_bytes > 0 && planned_bytes_ + new_bytes > bytes_max_ &&
      !(transaction.runs_alone && transaction.is_exempt_from_limit(context_.key_layout()))) {
    transaction.runs_alone = true;
    return false;
  }
  planned_bytes_ += new_bytes;
  requested_bytes_ += new_bytes;
  for (const uint64_t id : lacking) {
    LockSet::Key& key = *locks_.find(id);
    if (key.wanted != ValueFetch::always) locks_.add_value(key, ValueFetch::always);
  }
  return true;
}

// This also covers requests that are exempt from `transaction-size-limit`. A transaction waits only
// once, so that a replica that keeps lagging can't starve it.
bool ValueFetcher::await_unaffordable(Transaction& transaction) {
  ReplicaWait& wait = transaction.replica_wait;
  if (wait.since_us != 0) return false;
  for (const uint64_t id : transaction.needs.lacking) {
    const LockSet::Key& key = *locks_.find(id);
    const bool is_catching_up =
        topology::contains(context_.entry(key.partition)->settled(), context_.self());
    const uint64_t divisor = is_catching_up ? kCatchingUpDivisor : kFetchedDivisor;
    if (key.bytes() <= affordable_bytes(context_, cache_, divisor)) continue;
    // The reply to a read of a whole string needs as much memory as its fetch.
    if (!is_catching_up && key.metadata->type == store::Type::string) continue;
    wait.partitions.emplace_back(key.partition, locks_.find_share(key.partition)->partition_bytes);
  }
  if (wait.partitions.empty()) return false;
  wait.since_us = context_.now_us();
  wait.retry_us = context_.now_us() + member::timing().pin_retry_us;
  wait.is_for_memory = true;
  return true;
}

// Chooses the fewest partitions without which the transaction's values fit the limit.
void ValueFetcher::await_replicas(Transaction& transaction, uint64_t bytes) {
  std::map<PartitionIndex, uint64_t> lacking;
  for (const uint64_t id : transaction.needs.lacking) {
    const LockSet::Key& key = *locks_.find(id);
    lacking[key.partition] += key.bytes();
  }
  ReplicaWait& wait = transaction.replica_wait;
  while (bytes > bytes_max_ && wait.partitions.size() < PinKeeper::kPinsMax) {
    const auto largest =
        std::ranges::max_element(lacking, {}, [](const auto& one) { return one.second; });
    wait.partitions.emplace_back(largest->first,
                                 locks_.find_share(largest->first)->partition_bytes);
    bytes -= largest->second;
    lacking.erase(largest);
  }
  if (bytes > bytes_max_) {
    wait.partitions.clear();
    transaction.failure = member::TransactionFailure::too_large;
    return;
  }
  QUORIS_REACHED("data: a transaction waits for a local replica");
  if (std::exchange(wait.is_for_memory, false) || wait.since_us == 0) {
    wait.since_us = context_.now_us();
  }
  wait.retry_us = context_.now_us() + member::timing().pin_retry_us;
}

}  // namespace quoris::data
