#include "search/transaction/atomic_query.h"

#include <utility>

#include "search/engine.h"
#include "search/engine/errors.h"
#include "search/engine/part.h"
#include "search/schema/drop_options.h"

namespace quoris::search {

AtomicQuery::AtomicQuery(Engine& engine, const NodeQuery& query, Request request, Breath& breath)
    : engine_(engine),
      query_(query),
      request_(std::move(request)),
      breath_(breath),
      added_memory_(&engine.query_memory()) {}

Status AtomicQuery::charge(size_t steps) {
  breath_.work(steps / (kStepsPerMs / Breath::kUnits));
  steps_ += steps;
  if (steps_ <= kAtomicStepsMax) return Done{};
  return Error{Errc::limit_exceeded, std::string(engine_errors::kTooLongToBeAtomic)};
}

Status AtomicQuery::add(const store::Entry& entry) {
  constexpr size_t kStepsToVisit = 10;
  if (!request_.schema->covers(entry.key())) return charge(kStepsToVisit);
  Breather* const breather = this;
  if (added_ == nullptr)
    added_ = std::make_unique<Index>(request_.schema, breather, &engine_.query_memory());
  Work work = Work::unlimited();
  added_->put(entry, work, query_.now_ms);
  if (added_->refusal() || !added_memory_.resize(added_->memory())) {
    return Error{Errc::no_space, std::string(kNoMemoryForCommand)};
  }
  return charge(kStepsToVisit + work.spent());
}

Result<JobOptions> AtomicQuery::job_options() {
  JobOptions options{.only_statistics = query_.wanted == NodeQuery::Wanted::statistics,
                     .memory = &engine_.query_memory(),
                     .breather = this};
  if (!query_.statistics) return options;
  Result<Statistics> statistics = decode_statistics(*query_.statistics);
  if (!statistics) return statistics.error();
  options.statistics = std::move(*statistics);
  return options;
}

Result<bool> AtomicQuery::run_on_engine(const Scope& scope, std::vector<std::string>& items) {
  if (query_.wanted == NodeQuery::Wanted::keys) {
    return engine_.with_ready_index(*request_.schema,
                                    [&](const Index& index) { list_keys(index, scope, items); });
  }
  Result<JobOptions> options = job_options();
  if (!options) return options.error();
  Part part(engine_, request_, scope, std::move(*options));
  while (true) {
    Work slice(kStepsPerMs);
    const Result<PartState> state = part.run(query_.now_ms, slice);
    if (!state) return state.error();
    if (*state == PartState::gone) return false;
    const Status charged = charge(slice.spent() + 1);
    if (*state == PartState::done) break;
    if (charged) continue;
    if (*state != PartState::building) return charged.error();
    return Error{Errc::limit_exceeded, std::string(engine_errors::kBuilding)};
  }
  if (const Status appended = append(part.take(), items); !appended) return appended.error();
  return true;
}

Status AtomicQuery::run_on_added(const EntryLookup& lookup, std::vector<std::string>& items) {
  if (added_ == nullptr) return Done{};
  const Scope scope{.now_ms = query_.now_ms};
  if (query_.wanted == NodeQuery::Wanted::keys) {
    list_keys(*added_, scope, items);
    return Done{};
  }
  Result<JobOptions> options = job_options();
  if (!options) return options.error();
  Job job(request_, std::move(*options));
  for (bool is_done = false; !is_done;) {
    Work slice(kStepsPerMs);
    const Result<bool> result = job.run(*added_, scope, lookup, slice);
    if (!result) return result.error();
    if (Status charged = charge(slice.spent()); !charged) return charged;
    is_done = *result;
  }
  return append(job.take(), items);
}

Status AtomicQuery::append(const Partial& partial, std::vector<std::string>& items) {
  // The sequencer keeps the answers of all nodes, and decodes them twice in each run.
  constexpr size_t kPartsAtSequencer = 9;
  Status fits = require_memory_to_send(partial, kPartsAtSequencer, engine_.query_memory());
  if (fits) items.push_back(encode_partial(partial));
  return fits;
}

void AtomicQuery::list_keys(const Index& index, const Scope& scope,
                            std::vector<std::string>& keys) {
  const size_t count =
      drop_count(std::vector<std::string_view>(query_.words.begin(), query_.words.end()));
  const DocumentTable& documents = index.documents();
  for (DocId id = documents.next(1); id != kEndOfDocs && keys.size() <= count;
       id = documents.next(id + 1)) {
    breath_.work();
    const Document& document = *documents.find(id);
    if (!scope.slots.empty() && !scope.slots[raw(document.slot())]) continue;
    if (!scope.excluded_keys.contains(document.key())) keys.emplace_back(document.key());
  }
}

}  // namespace quoris::search
