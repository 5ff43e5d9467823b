#include "search/results/partials_stage.h"

#include "search/aggregate/record_sorter.h"
#include "search/results/errors.h"

namespace quoris::search {
namespace {

class PartialsStage final : public RowStage {
 public:
  PartialsStage(std::vector<Partial> partials, RecordLayout layout, RowWindow window,
                MemoryAccount* memory)
      : layout_(std::move(layout)), window_(window), sorter_(window.end, memory), charge_(memory) {
    for (Partial& partial : partials) {
      position_ += partial.skipped;
      for (std::string& block : partial.blocks) blocks_.push_back(std::move(block));
    }
  }

  Flow pull(CellRow& row, RowContext& context) override {
    if (!unread_.empty()) {
      RowRecord record;
      if (!take_record(unread_, record)) return malformed(context);
      if (record.is_live && sorter_.wants(record.key)) sorter_.add(record, context);
      return Flow::again;
    }
    if (next_block_ < blocks_.size()) {
      unread_ = blocks_[next_block_++];
      context.check_memory(charge_.add(unread_.size()));
      return Flow::again;
    }
    std::optional<std::string_view> cells = sorter_.take(context);
    if (!cells || position_ >= window_.end) return Flow::stop;
    if (position_++ < window_.first) return Flow::again;
    for (const size_t column : layout_.columns) {
      if (!take_cell(*cells, row[column])) return malformed(context);
    }
    if (layout_.subtotals && !cells->empty() && !take_cell(*cells, row[*layout_.subtotals]))
      return malformed(context);
    return cells->empty() ? Flow::pass : malformed(context);
  }

 private:
  static Flow malformed(RowContext& context) {
    context.fail({Errc::corrupt, request_errors::kBadPartial});
    return Flow::stop;
  }

  RecordLayout layout_;
  RowWindow window_;
  std::vector<std::string> blocks_;
  size_t next_block_ = 0;
  std::string_view unread_;
  RecordSorter sorter_;
  size_t position_ = 0;
  MemoryCharge charge_;
};

}  // namespace

std::unique_ptr<RowStage> make_partials_stage(std::vector<Partial> partials, RecordLayout layout,
                                              RowWindow window, MemoryAccount* memory) {
  return std::make_unique<PartialsStage>(std::move(partials), std::move(layout), window, memory);
}

}  // namespace quoris::search
