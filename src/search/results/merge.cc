#include "search/results/merge.h"

#include <algorithm>

#include "search/aggregate/pipeline.h"
#include "search/results/errors.h"
#include "search/results/partials_stage.h"
#include "search/results/replies.h"
#include "search/results/request_plan.h"

namespace quoris::search {

// The finished rows: records for a cursor, and otherwise the bytes of the reply.
struct MergedRows {
  explicit MergedRows(MemoryAccount* memory) : records(memory), reply_charge(memory) {}

  size_t count = 0;
  RowArena records;
  ByteChain reply;
  MemoryCharge reply_charge;
};

namespace {

RecordLayout record_layout_of(const RequestPlan& plan) {
  RecordLayout layout;
  for (const RowInput& input : plan.inputs) layout.columns.push_back(input.column);
  if (plan.folded_step)
    layout.subtotals = std::get<GroupStep>(plan.steps[*plan.folded_step]).subtotals;
  return layout;
}

class OutputStage final : public RowStage {
 public:
  OutputStage(const Request& request, resp::Protocol protocol, MergedRows& rows)
      : request_(request), rows_(rows), writer_(rows.reply, protocol) {
    for (const ReplyColumn& column : request.plan->columns) name_bytes_ += column.name.size();
  }

  Flow push(CellRow& row, RowContext& context) override {
    constexpr size_t kStepsToWriteCell = 8;
    if (request_.kind == RequestKind::tag_values && !row[0].has_value()) return Flow::stop;
    size_t bytes = name_bytes_;
    for (const Cell& cell : row) bytes += cell.bytes.size();
    context.touch(bytes);
    context.steps += kStepsToWriteCell * row.size();
    ++rows_.count;
    if (request_.cursor) {
      context.check_memory(!add_record(rows_.records, {}, row).empty());
      // Only an unlimited page repeats the names of the columns without a bound.
      if (request_.cursor->count == SIZE_MAX)
        context.check_memory(rows_.reply_charge.add(name_bytes_));
    } else if (rows_.count > request_.plan->rows_max) {
      context.fail(request_errors::make(request_errors::kTooManyRows,
                                        std::to_string(request_.plan->rows_max)));
    } else if (context.check_memory(rows_.reply_charge.resize(rows_.reply.memory() + bytes))) {
      write_result_row(request_, row, writer_);
    }
    return Flow::stop;
  }

 private:
  const Request& request_;
  MergedRows& rows_;
  resp::ReplyWriter writer_;
  size_t name_bytes_ = 0;
};

}  // namespace

class Merge::State {
 public:
  State(Request asked, std::vector<Partial> partials, const MergeOptions& options)
      : request(std::move(asked)),
        rows(options.memory),
        pipeline(request.plan->width, options.memory) {
    if (request.kind == RequestKind::info) {
      resp::ReplyWriter writer(rows.reply, options.protocol);
      write_index_info(*request.schema, partials, options.usage, options.cursors, writer);
      return;
    }
    const RequestPlan& plan = *request.plan;
    for (const Partial& partial : partials) hits += partial.total;
    hits = std::min(hits, plan.query.nearest.value_or(hits));
    pipeline.add(make_partials_stage(std::move(partials), record_layout_of(plan), plan.window,
                                     options.memory));
    for (const PipelineStep& step : plan.steps) pipeline.add(step, options.secret);
    pipeline.add(std::make_unique<OutputStage>(request, options.protocol, rows));
  }

  // Returns the rows that the last GROUPBY or FILTER has yielded, or else the hits.
  [[nodiscard]] uint64_t total() const {
    const std::vector<PipelineStep>& steps = request.plan->steps;
    for (size_t stage = steps.size(); stage > 0; --stage) {
      const PipelineStep& step = steps[stage - 1];
      const auto* expression = std::get_if<ExpressionStep>(&step);
      if (std::holds_alternative<GroupStep>(step) ||
          (expression != nullptr && !expression->column)) {
        return pipeline.rows_into(stage + 1);
      }
    }
    return hits;
  }

  Request request;
  MergedRows rows;
  Pipeline pipeline;
  uint64_t hits = 0;
};

Merge::Merge(const Request& request, std::vector<Partial> partials, const MergeOptions& options)
    : state_(std::make_unique<State>(request, std::move(partials), options)) {}

Merge::~Merge() = default;
Merge::Merge(Merge&& other) noexcept = default;
Merge& Merge::operator=(Merge&& other) noexcept = default;

Result<bool> Merge::run(Work& work) { return state_->pipeline.run(work); }

void Merge::write(resp::ReplyWriter& reply) {
  const Request& request = state_->request;
  QUORIS_ASSERT(!request.cursor);
  const bool has_rows = request.kind != RequestKind::info;
  if (has_rows) write_result_header(request, state_->total(), state_->rows.count, reply);
  reply.out().splice(std::move(state_->rows.reply));
  if (has_rows) write_result_trailer(request, state_->total(), reply);
}

CursorRows Merge::take_rows() {
  QUORIS_ASSERT(state_->request.cursor.has_value());
  return {.request = state_->request,
          .blocks = state_->rows.records.take_blocks(),
          .count = state_->rows.count,
          .charge = state_->rows.records.take_charge()};
}

}  // namespace quoris::search
