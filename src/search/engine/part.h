// Part: runs one part of a query on this node's index, in slices.
//
// Each slice first brings the index up to date, and continues its build if there is one. So the
// answer shows all writes before the last slice. FT.INFO waits only briefly for a build.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/result.h"
#include "search/engine/key_count.h"
#include "search/results/job.h"

namespace quoris::search {

class Engine;
class LiveIndex;

enum class PartState : uint8_t {
  running,
  building,  // the index is not complete within the scope
  gone,      // the engine has no index with this definition, so resolve the name again
  done,
};

class Part {
 public:
  // The engine outlives the part, and provides the options' memory and breather.
  Part(Engine& engine, Request request, Scope scope = {}, JobOptions options = {});

  // `now_ms` replaces the scope's time. No call follows `gone`, `done` or an error.
  [[nodiscard]] Result<PartState> run(int64_t now_ms, Work& work);

  // REQUIRES: run() has returned `done`.
  [[nodiscard]] Partial take() { return std::move(partial_); }

 private:
  [[nodiscard]] Result<PartState> answer_without_index();
  [[nodiscard]] Result<PartState> run_job(LiveIndex& index, Work& work);

  Engine* engine_;
  Request request_;
  Scope scope_;
  JobOptions options_;
  std::optional<Job> job_;
  uint64_t serial_ = 0;  // of the job's index
  size_t build_steps_ = 0;
  KeyCount key_count_;
  Partial partial_;
};

// Returns true if a part would not have to wait for a build, or for many marked keys.
[[nodiscard]] bool is_built(Engine& engine, const Schema& schema, const Scope& scope = {});

}  // namespace quoris::search
