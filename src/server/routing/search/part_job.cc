#include "server/routing/search/part_job.h"

#include <algorithm>
#include <string>

#include "base/planted.h"
#include "cluster/member/replication.h"
#include "cluster/topology/slot.h"
#include "search/engine/errors.h"
#include "search/engine/expiry.h"
#include "server/exec/exec.h"
#include "server/exec/expiring_reads.h"
#include "server/runtime/runtime.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"

namespace quoris::server {

PartJob::PartJob(const SearchNode& node, Partitions partitions, Options options)
    : node_(node),
      options_(options),
      partitions_(partitions.begin(), partitions.end()),
      epochs_(sum_epochs()) {
  const uint32_t count = node_.runtime.partitions();
  if (partitions.size() == count) return;
  scope_.slots.resize(topology::kSlots);
  for (const PartitionIndex partition : partitions) {
    const auto first = scope_.slots.begin() + raw(topology::first_slot(partition, count));
    std::fill(first, first + topology::kSlots / count, true);
  }
}

uint64_t PartJob::sum_epochs() const {
  const member::Requests& requests = node_.runtime.replication()->requests();
  uint64_t sum = 0;
  for (const PartitionIndex partition : partitions_) sum += raw(requests.epoch_of(partition));
  return sum;
}

bool PartJob::is_valid_for(Partitions partitions) const {
  return std::ranges::equal(partitions, partitions_) && sum_epochs() == epochs_;
}

void PartJob::add(const search::Request& request, std::optional<search::Statistics> statistics) {
  if (!options_.is_local_read) remove_expired(*request.schema);
  search::JobOptions options{.statistics = std::move(statistics),
                             .only_statistics = options_.wants_statistics,
                             .is_only_part = scope_.slots.empty()};
  search::Engine& engine = node_.storage.indexing().engine();
  queries_.push_back({request, search::Part(engine, request, scope_, std::move(options))});
}

void PartJob::remove_expired(const search::Schema& schema) {
  if (!node_.runtime.gate().allows(GateAction::expire_on_read)) return;
  const member::Requests& requests = node_.runtime.replication()->requests();
  const auto expire = [&](DbIndex db, store::Entry& entry) {
    if (requests.is_locked(PartitionIndex{raw(db)}, entry.key())) return;
    node_.exec.writer(db).expire(entry);
  };
  scope_.now_ms = node_.runtime.data_time_ms();
  node_.storage.outbox().begin();
  search::remove_expired(node_.storage.indexing().engine(), schema, scope_, expire);
  node_.storage.outbox().end();
}

SearchPartState PartJob::run() {
  if (!options_.is_local_read) scope_.now_ms = node_.runtime.data_time_ms();
  if (queries_.size() != 1) return run_all();
  Indexing& indexing = node_.storage.indexing();
  search::Work work = indexing.begin_slice();
  const SearchPartState state = run_slice(queries_.front(), work);
  indexing.end_slice(work);
  if (!options_.is_local_read) return state;
  const bool is_built = search::is_built(indexing.engine(), *queries_.front().request.schema);
  return !is_built || depends_on_expiry() ? SearchPartState::declined : state;
}

SearchPartState PartJob::run_slice(Query& query, search::Work& work) {
  const Result<search::PartState> state = query.part.run(scope_.now_ms, work);
  if (!state) {
    results_.emplace_back(state.error());
    return SearchPartState::done;
  }
  if (*state == search::PartState::running) return SearchPartState::running;
  if (*state == search::PartState::building) return SearchPartState::building;
  if (*state == search::PartState::gone) return SearchPartState::declined;
  results_.emplace_back(query.part.take());
  return SearchPartState::done;
}

SearchPartState PartJob::run_all() {
  for (Query& query : queries_) {
    SearchPartState state = SearchPartState::running;
    for (size_t steps = 0; state != SearchPartState::done && steps < search::kAtomicStepsMax;) {
      search::Work work(search::kStepsPerMs);
      state = run_slice(query, work);
      node_.storage.indexing().end_slice(work);
      if (state == SearchPartState::declined) return state;
      // Other clients can't run between two queries, so only the first may pause for a build.
      if (state == SearchPartState::building && results_.empty()) return state;
      steps += work.spent() + 1;
      node_.runtime.breather().breathe();
    }
    if (state == SearchPartState::done) continue;
    const std::string_view error = state == SearchPartState::building
                                       ? search::engine_errors::kBuilding
                                       : search::engine_errors::kTooLongToBeAtomic;
    results_.emplace_back(Error{Errc::limit_exceeded, std::string(error)});
  }
  return SearchPartState::done;
}

bool PartJob::depends_on_expiry() const {
  if (QUORIS_PLANTED("search: a replica ignores expiry")) return false;
  const int64_t soon_ms = node_.runtime.data_time_ms() + kExpiryMarginMs;
  if (!results_.empty() && results_.front() && results_.front()->earliest_expiry_ms <= soon_ms) {
    return true;
  }
  return search::has_field_expiring_by(node_.storage.indexing().engine(),
                                       *queries_.front().request.schema, soon_ms);
}

}  // namespace quoris::server
