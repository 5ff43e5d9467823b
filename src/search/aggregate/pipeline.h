// Pipeline: passes rows through a list of stages, and can pause after each stage of each row.
//
// The first stage yields the rows. When it has no more, it is freed, and the second yields the rows
// that it has kept, and so on. The last stage passes nothing on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/hash.h"
#include "base/result.h"
#include "search/aggregate/row_context.h"
#include "search/aggregate/steps.h"
#include "search/work.h"

namespace quoris::search {

class RowStage {
 public:
  enum class Flow : uint8_t {
    pass,   // the row goes to the next stage
    stop,   // push() has kept or dropped the row; pull() has no more rows
    again,  // the call must be repeated
  };

  virtual ~RowStage() = default;

  // A stage copies the bytes that it keeps.
  virtual Flow push(CellRow& /*row*/, RowContext& /*context*/) { return Flow::stop; }

  // Fills a row whose cells are all missing.
  virtual Flow pull(CellRow& /*row*/, RowContext& /*context*/) { return Flow::stop; }
};

class Pipeline {
 public:
  Pipeline(size_t width, MemoryAccount* memory) : context_(memory), row_(width) {}

  void add(std::unique_ptr<RowStage> stage) { stages_.push_back({.stage = std::move(stage)}); }

  // The step outlives the pipeline.
  void add(const PipelineStep& step, HashSecret secret);

  // Returns true when all stages have ended.
  [[nodiscard]] Result<bool> run(Work& work);

  [[nodiscard]] size_t rows_into(size_t stage) const { return stages_[stage].rows; }

 private:
  struct CountedStage {
    std::unique_ptr<RowStage> stage{};
    size_t rows = 0;
  };

  RowContext context_;
  CellRow row_;
  std::vector<CountedStage> stages_;
  size_t source_ = 0;
  size_t at_ = 0;
};

}  // namespace quoris::search
