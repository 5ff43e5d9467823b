#include "search/engine/part.h"

#include <string>
#include <utility>

#include "base/planted.h"
#include "search/engine/errors.h"
#include "search/engine/state.h"

namespace quoris::search {
namespace {

// FT.INFO reports the progress of a build that takes longer than this.
constexpr size_t kInfoBuildStepsMax = 10 * kStepsPerMs;

Error index_does_not_fit() { return {Errc::no_space, std::string(engine_errors::kDoesNotFit)}; }

}  // namespace

Part::Part(Engine& engine, Request request, Scope scope, JobOptions options)
    : engine_(&engine),
      request_(std::move(request)),
      scope_(std::move(scope)),
      options_(std::move(options)) {
  options_.breather = engine.state().breather;
}

Result<PartState> Part::run(int64_t now_ms, Work& work) {
  engine_->refresh();
  EngineState& state = engine_->state();
  const Schema& schema = *request_.schema;
  if (state.indexes.has_failed(schema)) return index_does_not_fit();
  LiveIndex* const index = state.indexes.find(schema);
  if (index == nullptr) return PartState::gone;
  if (std::exchange(serial_, index->serial()) != index->serial() || now_ms < scope_.now_ms) {
    job_.reset();
  }
  scope_.now_ms = now_ms;
  if (!QUORIS_PLANTED("search: a query overtakes marked keys") && !state.marks.apply(work)) {
    return PartState::running;
  }

  const IndexedKeys keys(state.store);
  if (!index->build().is_done_in(scope_, keys) &&
      !QUORIS_PLANTED("search: a query does not wait for a build")) {
    if (request_.kind == RequestKind::info && build_steps_ >= kInfoBuildStepsMax) {
      if (!key_count_.run(keys, schema, scope_, work)) return PartState::running;
    } else {
      const size_t before = work.spent();
      if (!state.indexes.run_build(*index, work)) return index_does_not_fit();
      build_steps_ += work.spent() - before;
      if (!index->build().is_done_in(scope_, keys)) return PartState::building;
    }
  }
  if (!index->hide_expired_fields(now_ms, work)) return PartState::running;
  return run_job(*index, work);
}

Result<PartState> Part::run_job(LiveIndex& index, Work& work) {
  const IndexedKeys keys(engine_->state().store);
  options_.memory = &engine_->query_memory();
  if (!job_) job_.emplace(request_, options_);
  const auto lookup = [&keys](std::string_view key, Slot slot) { return keys.find(key, slot); };
  const Result<bool> is_complete = job_->run(index.index(), scope_, lookup, work);
  if (!is_complete) return is_complete.error();
  if (!*is_complete) return PartState::running;
  partial_ = job_->take();
  job_.reset();
  if (request_.kind == RequestKind::info && !index.build().is_done_in(scope_, keys)) {
    partial_.total = key_count_.value();
    partial_.counts.is_building = true;
    partial_.counts.progress = index.build().progress(keys);
  }
  return PartState::done;
}

bool is_built(Engine& engine, const Schema& schema, const Scope& scope) {
  engine.refresh();
  const LiveIndex* const index = engine.state().indexes.find(schema);
  return index != nullptr && index->build().is_done_in(scope, IndexedKeys(engine.state().store));
}

}  // namespace quoris::search
