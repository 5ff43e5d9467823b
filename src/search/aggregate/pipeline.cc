#include "search/aggregate/pipeline.h"

#include <algorithm>

#include "search/aggregate/group_stage.h"
#include "search/aggregate/record_sorter.h"

namespace quoris::search {
namespace {

class ExpressionStage final : public RowStage {
 public:
  explicit ExpressionStage(const ExpressionStep& step) : step_(step) {}

  Flow push(CellRow& row, RowContext& context) override {
    const Cell value = evaluate_expression(step_.expression, row, stack_, context);
    if (step_.column) row[*step_.column] = value;
    return step_.column || value.is_true() ? Flow::pass : Flow::stop;
  }

 private:
  const ExpressionStep& step_;
  CellRow stack_;
};

class ArrangeStage final : public RowStage {
 public:
  ArrangeStage(const ArrangeStep& step, MemoryAccount* memory)
      : step_(step), records_(memory), sorter_(step.window.end, memory) {}

  Flow push(CellRow& row, RowContext& context) override {
    const size_t position = pushed_++;
    if (step_.keys.empty()) {
      return position >= step_.window.first && position < step_.window.end ? Flow::pass
                                                                           : Flow::stop;
    }
    key_.clear();
    MemoryCharge key_charge(context.memory);
    for (const SortColumn& key : step_.keys) {
      if (!context.check_memory(key_charge.add(2 * row[key.column].bytes.size())))
        return Flow::stop;
      append_sort_key(key_, row[key.column], key.is_descending);
    }
    append_sort_key(key_, step_.reverses_ties ? ~position : position);
    context.touch(2 * key_.size());
    if (!sorter_.wants(key_)) return Flow::stop;
    const std::span<char> added = add_record(records_, key_, row);
    context.touch(added.size());
    std::string_view bytes(added.data(), added.size());
    RowRecord record;
    if (context.check_memory(take_record(bytes, record))) sorter_.add(record, context);
    return Flow::stop;
  }

  Flow pull(CellRow& row, RowContext& context) override {
    const std::optional<std::string_view> cells = sorter_.take(context);
    if (!cells) return Flow::stop;
    if (pulled_++ < step_.window.first) return Flow::again;
    unpack_row(*cells, row);
    return Flow::pass;
  }

 private:
  const ArrangeStep& step_;
  RowArena records_;
  RecordSorter sorter_;
  std::string key_;
  size_t pushed_ = 0;
  size_t pulled_ = 0;
};

}  // namespace

void Pipeline::add(const PipelineStep& step, HashSecret secret) {
  if (const auto* expression = std::get_if<ExpressionStep>(&step)) {
    add(std::make_unique<ExpressionStage>(*expression));
  } else if (const auto* arrange = std::get_if<ArrangeStep>(&step)) {
    add(std::make_unique<ArrangeStage>(*arrange, context_.memory));
  } else {
    add(make_group_stage(std::get<GroupStep>(step), secret, context_.memory));
  }
}

Result<bool> Pipeline::run(Work& work) {
  constexpr size_t kStepsPerStage = 5;
  while (source_ < stages_.size()) {
    const bool is_source = at_ == source_;
    if (is_source) {
      context_.scratch.clear();
      std::ranges::fill(row_, Cell());
      work.spend(row_.size());
    }
    RowStage& stage = *stages_[at_].stage;
    const RowStage::Flow flow = is_source ? stage.pull(row_, context_) : stage.push(row_, context_);
    work.spend(kStepsPerStage + std::exchange(context_.steps, 0));
    if (context_.error) return *context_.error;
    if (flow == RowStage::Flow::pass) {
      ++stages_[++at_].rows;
    } else if (flow == RowStage::Flow::stop) {
      if (is_source) stages_[source_++].stage.reset();
      at_ = source_;
    }
    if (work.is_spent()) break;
  }
  return source_ == stages_.size();
}

}  // namespace quoris::search
