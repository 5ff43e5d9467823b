#include "search/results/deep_page.h"

#include <algorithm>
#include <numeric>

#include "base/field_codec.h"
#include "base/planted.h"
#include "search/index/index.h"
#include "search/results/errors.h"
#include "search/results/hit_reader.h"
#include "search/results/partials_stage.h"

namespace quoris::search {
namespace {

size_t reference_width(const RequestPlan& plan) {
  size_t width = 2;
  for (const RowInput& input : plan.inputs) width += input.source.is_from_matcher() ? 1U : 0U;
  return width;
}

// The expiry of an indexed hash field changes a document, but not its version.
std::string revision_of_document(const Document& document) {
  const int64_t field_ms = document.due().field_ms;
  return encode_fields(document.version()) + (field_ms == kNeverDue ? "" : encode_fields(field_ms));
}

class ReferencesStage final : public RowStage {
 public:
  explicit ReferencesStage(std::string& references) : references_(references) {}

  Flow push(CellRow& row, RowContext& context) override {
    constexpr size_t kBytesMax = 1 << 20;
    for (const Cell& cell : row) {
      if (!context.check_memory(references_.size() + cell.bytes.size() <= kBytesMax)) break;
      append_cell(references_, cell);
    }
    return Flow::stop;
  }

 private:
  std::string& references_;
};

// Each row that it returns is as it was in the first round, so later changes don't matter.
class PageTask final : public PartTask {
 public:
  PageTask(const Request& request, JobOptions options)
      : request_(request),
        references_(std::move(options.page)),
        unread_(references_),
        reference_(reference_width(*request.plan)),
        context_{.matcher = Matcher(request.plan->query, Scorer::none),
                 .row = RowContext(options.memory),
                 .breath = Breath(options.breather)},
        records_(options.memory) {}

  Result<bool> run(const PartView& view, Work& work) override {
    constexpr size_t kStepsToFindKey = 30;
    while (!unread_.empty()) {
      for (Cell& cell : reference_) {
        if (!take_cell(unread_, cell)) return Error{Errc::corrupt, request_errors::kBadPartial};
      }
      ++position_;
      const Document* const document = view.index.documents().find(reference_[0].bytes);
      if (document != nullptr && is_visible(view.index, view.scope, document->id()) &&
          (revision_of_document(*document) == reference_[1].bytes ||
           QUORIS_PLANTED("search: a deep page shows a changed document"))) {
        copy(view, document->id());
      }
      work.spend(kStepsToFindKey + std::exchange(context_.row.steps, 0));
      if (context_.row.error) return *context_.row.error;
      if (work.is_spent()) return false;
    }
    answer.blocks = records_.take_blocks();
    return true;
  }

 private:
  void copy(const PartView& view, DocId doc) {
    context_.row.scratch.clear();
    HitReader reader(view, context_, {.doc = doc});
    CellRow cells;
    size_t next = 2;
    for (const RowInput& input : request_.plan->inputs) {
      cells.push_back(input.source.is_from_matcher() ? reference_[next++]
                                                     : reader.read(input.source));
    }
    std::string key;
    append_sort_key(key, position_);
    context_.copy_row(records_, key, cells);
    ++answer.total;
  }

  Request request_;
  std::string references_;
  std::string_view unread_;
  CellRow reference_;
  uint64_t position_ = 0;
  HitContext context_;
  RowArena records_;
};

}  // namespace

bool is_deep_page(const Request& request) {
  constexpr size_t kSkippedMin = 100;
  constexpr size_t kRowsMax = 10'000;
  const RowWindow window = request.plan->window;
  return window.first >= kSkippedMin &&
         window.end - window.first <= std::min(window.first, kRowsMax) &&
         std::ranges::any_of(request.plan->inputs, &CellSource::is_from_entry, &RowInput::source);
}

void read_reference(const RequestPlan& plan, HitReader& reader, RowContext& context,
                    CellRow& cells) {
  cells.push_back(Cell::of(reader.document().key()));
  cells.push_back(context.string(revision_of_document(reader.document())));
  for (const RowInput& input : plan.inputs) {
    if (input.source.is_from_matcher()) cells.push_back(reader.read(input.source));
  }
}

DeepPage::DeepPage(const Request& request, std::vector<Partial> partials, MemoryAccount* memory)
    : skipped_(request.plan->window.first), pipeline_(reference_width(*request.plan), memory) {
  for (const Partial& partial : partials) total_ += partial.total;
  RecordLayout layout{.columns = std::vector<size_t>(reference_width(*request.plan))};
  std::iota(layout.columns.begin(), layout.columns.end(), size_t{0});
  pipeline_.add(
      make_partials_stage(std::move(partials), std::move(layout), request.plan->window, memory));
  pipeline_.add(std::make_unique<ReferencesStage>(references_));
}

bool DeepPage::complete(std::vector<Partial>& partials) const {
  uint64_t rows = 0;
  for (Partial& partial : partials) rows += std::exchange(partial.total, 0);
  partials.push_back({.total = total_, .skipped = skipped_});
  return rows == pipeline_.rows_into(1);
}

std::unique_ptr<PartTask> make_page_task(const Request& request, JobOptions options) {
  return std::make_unique<PageTask>(request, std::move(options));
}

}  // namespace quoris::search
