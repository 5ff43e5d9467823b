#include "search/transaction/atomic_query.h"

#include <utility>

#include "search/engine.h"
#include "search/transaction/errors.h"

namespace quoris::search {

AtomicQuery::AtomicQuery(const NodeQuery& query, Request request, EntryLookup lookup,
                         Breath& breath, QueryMemory* memory)
    : query_(query),
      request_(std::move(request)),
      lookup_(std::move(lookup)),
      breath_(breath),
      memory_(memory),
      lease_(memory) {}

Status AtomicQuery::charge(size_t steps) {
  breath_.work(steps / (kStepsPerMs / Breath::kUnits));
  steps_ += steps;
  if (steps_ <= kAtomicStepsMax) return Done{};
  return Error{Errc::limit_exceeded, std::string(errors::kTooLongForTransaction)};
}

Status AtomicQuery::add(const store::Entry& entry) {
  constexpr size_t kStepsToVisit = 10;
  if (!request_.schema->covers(entry.key())) return charge(kStepsToVisit);
  Breather* const breather = this;
  if (added_ == nullptr) added_ = std::make_unique<Index>(request_.schema, breather);
  Work work = Work::unlimited();
  added_->put(entry, work, query_.now_ms);
  if (!lease_.resize(added_->memory())) {
    return Error{Errc::no_space, std::string(kNoMemoryForCommand)};
  }
  return charge(kStepsToVisit + work.spent());
}

Status AtomicQuery::run_on_added(std::vector<std::string>& items) {
  if (added_ == nullptr) return Done{};
  return run(*added_, {.now_ms = query_.now_ms}, items);
}

Status AtomicQuery::run(const Index& index, const Scope& scope, std::vector<std::string>& items) {
  if (query_.wanted == NodeQuery::Wanted::keys) {
    list_keys(index, scope, items);
    return Done{};
  }
  JobOptions options{.only_statistics = query_.wanted == NodeQuery::Wanted::statistics,
                     .memory = memory_,
                     .breather = this};
  if (query_.statistics) {
    Result<Statistics> statistics = decode_statistics(*query_.statistics);
    if (!statistics) return statistics.error();
    options.statistics = std::move(*statistics);
  }
  Job job(request_, std::move(options));
  for (bool is_done = false; !is_done;) {
    Work slice(kStepsPerMs);
    const Result<bool> result = job.run(index, scope, lookup_, slice);
    if (!result) return result.error();
    if (Status charged = charge(slice.spent()); !charged) return charged;
    is_done = *result;
  }
  items.push_back(encode_partial(job.take()));
  return Done{};
}

void AtomicQuery::list_keys(const Index& index, const Scope& scope,
                            std::vector<std::string>& keys) {
  const DocumentTable& documents = index.documents();
  for (DocId id = documents.next(1); id != kEndOfDocs; id = documents.next(id + 1)) {
    breath_.work();
    const Document& document = *documents.find(id);
    if (!scope.slots.empty() && !scope.slots[raw(document.slot())]) continue;
    if (!scope.excluded_keys.contains(document.key())) keys.emplace_back(document.key());
  }
}

}  // namespace quoris::search
