#include "search/aggregate/group_stage.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <limits>

#include "base/field_codec.h"
#include "search/aggregate/key_numbering.h"
#include "search/aggregate/subtotal.h"

namespace quoris::search {
namespace {

// The state of one reducer in one group, unless that is a Subtotal.
struct Reduction {
  uint64_t count = 0;
  double mean = 0;     // for STDDEV
  double squares = 0;  // of the deviations from that mean
  // The numbers of kept values: TOLIST's first and last, or FIRST_VALUE's value and sort key.
  // QUANTILE and RANDOM_SAMPLE have the position of their list in `first`.
  uint32_t first = 0;
  uint32_t last = 0;

  // Welford's method.
  void add_to_deviation(double number) {
    const double deviation = number - mean;
    mean += deviation / static_cast<double>(++count);
    squares += deviation * (number - mean);
  }

  [[nodiscard]] double standard_deviation() const {
    return count < 2 ? 0 : std::sqrt(squares / static_cast<double>(count - 1));
  }
};

class GroupStage final : public RowStage {
 public:
  GroupStage(const GroupStep& step, HashSecret secret, MemoryAccount* memory)
      : step_(step),
        secret_(secret),
        groups_(secret, memory),
        distinct_(secret, memory),
        firsts_(secret, memory),
        charge_(memory),
        offsets_(step.keys.size()) {
    for (const Reducer& reducer : step.reducers) {
      positions_.push_back(has_subtotal(reducer) ? subtotals_per_group_++
                                                 : reductions_per_group_++);
    }
  }

  // Each call finds one group of the row, or feeds one value to one reducer.
  Flow push(CellRow& row, RowContext& context) override {
    if (!has_group_) {
      find_group(row, context);
      has_group_ = true;
      reducer_ = 0;
    } else if (reduce(row, context)) {
      ++reducer_;
    }
    if (reducer_ < step_.reducers.size()) return Flow::again;
    has_group_ = false;
    return has_more_groups_ ? Flow::again : Flow::stop;
  }

  Flow pull(CellRow& row, RowContext& context) override {
    if (pulled_ == groups_.size()) return Flow::stop;
    size_t column = 0;
    Cell cell;
    for (std::string_view key = groups_.key(pulled_++); take_cell(key, cell);) row[column++] = cell;
    for (const Reducer& reducer : step_.reducers) {
      if (has_subtotal(reducer)) {
        context.touch(subtotals_.front().memory());
        row[column++] = Cell::of(subtotals_.front().result(reducer));
        subtotals_.pop_front();
      } else {
        row[column++] = result_of(reducer, reductions_.front(), context);
        reductions_.pop_front();
      }
    }
    return Flow::pass;
  }

 private:
  // Returns the list's item at `offset`, and sets that to the next item, or to 0 after the last.
  static Cell next_item(const Cell& cell, size_t& offset) {
    if (cell.kind != Cell::Kind::list) return cell;
    std::string_view rest = cell.bytes.substr(offset);
    Cell item;
    offset = take_cell(rest, item) && !rest.empty() ? cell.bytes.size() - rest.size() : 0;
    return item;
  }

  static Cell unpacked(std::string_view bytes) {
    Cell cell;
    return take_cell(bytes, cell) && cell.has_value() ? cell : Cell::null();
  }

  // The offsets count through all combinations of the keys' items, like the digits of a number.
  void find_group(const CellRow& row, RowContext& context) {
    key_.clear();
    has_more_groups_ = false;
    MemoryCharge key_charge(context.memory);
    for (size_t i = 0; i < step_.keys.size(); ++i) {
      size_t offset = offsets_[i];
      const Cell item = next_item(row[step_.keys[i]], offset);
      if (!context.check_memory(key_charge.add(2 * item.bytes.size()))) return;
      append_cell(key_, item.has_value() ? item : Cell::null());
      if (has_more_groups_) continue;
      offsets_[i] = offset;
      has_more_groups_ = offset != 0;
    }
    context.steps += step_.keys.size();
    const size_t known = groups_.size();
    group_ = groups_.number(key_, context);
    const size_t bytes =
        subtotals_per_group_ * sizeof(Subtotal) + reductions_per_group_ * sizeof(Reduction);
    if (groups_.size() > known && context.check_memory(charge_.add(bytes))) {
      subtotals_.resize(subtotals_.size() + subtotals_per_group_);
      reductions_.resize(reductions_.size() + reductions_per_group_);
    }
  }

  void add_to_subtotal(const Reducer& reducer, const CellRow& row, RowContext& context) {
    Subtotal& subtotal = subtotals_[group_ * subtotals_per_group_ + positions_[reducer_]];
    const size_t before = subtotal.memory();
    if (step_.subtotals && row[*step_.subtotals].has_value()) {
      if (reducer_ == 0) encoded_ = FieldReader(row[*step_.subtotals].bytes);
      if (!subtotal.add_encoded(reducer, encoded_))
        context.fail({Errc::corrupt, pipeline_errors::kBadPartial});
    } else {
      subtotal.add(reducer, row, context);
    }
    context.check_memory(charge_.add(subtotal.memory() - before));
  }

  // Returns false while TOLIST or RANDOM_SAMPLE has more items of this row to add.
  bool reduce(const CellRow& row, RowContext& context) {
    const Reducer& reducer = step_.reducers[reducer_];
    if (has_subtotal(reducer)) {
      add_to_subtotal(reducer, row, context);
      return true;
    }
    const size_t position = group_ * reductions_per_group_ + positions_[reducer_];
    Reduction& reduction = reductions_[position];
    const Cell& cell = row[reducer.column];
    if (reducer.kind == Reducer::Kind::count_distinct) {
      add_distinct(position, cell, context);
    } else if (reducer.kind == Reducer::Kind::to_list) {
      add_distinct(position, next_item(cell, item_offset_), context);
    } else if (reducer.kind == Reducer::Kind::first_value) {
      keep_first(reducer, reduction, row, context);
    } else if (reducer.kind == Reducer::Kind::random_sample) {
      sample(static_cast<size_t>(reducer.amount), reduction, next_item(cell, item_offset_),
             context);
    } else {
      context.touch(cell.bytes.size());
      const std::optional<double> number = cell.to_number();
      if (number && reducer.kind == Reducer::Kind::stddev) {
        reduction.add_to_deviation(*number);
      } else if (number && !std::isnan(*number)) {
        append(quantiles_, reduction, *number, context);
      }
    }
    return item_offset_ == 0;
  }

  void add_distinct(size_t position, const Cell& cell, RowContext& context) {
    if (!cell.has_value()) return;
    key_.clear();
    append_cell(key_, cell);
    append_sort_key(key_, position);
    const auto number = static_cast<uint32_t>(distinct_.number(key_, context));
    if (number < successors_.size() || !context.check_memory(charge_.add(sizeof number))) return;
    successors_.push_back(0);
    Reduction& reduction = reductions_[position];
    (reduction.count++ == 0 ? reduction.first : successors_[reduction.last]) = number;
    reduction.last = number;
  }

  void keep_first(const Reducer& reducer, Reduction& reduction, const CellRow& row,
                  RowContext& context) {
    key_.clear();
    if (reducer.by) append_sort_key(key_, row[reducer.by->column], reducer.by->is_descending);
    context.touch(2 * key_.size());
    if (reduction.count++ > 0 && key_ >= firsts_.key(reduction.last)) return;
    reduction.last = static_cast<uint32_t>(firsts_.number(key_, context));
    key_.clear();
    append_cell(key_, row[reducer.column]);
    reduction.first = static_cast<uint32_t>(firsts_.number(key_, context));
  }

  template <class Item>
  void append(std::deque<std::vector<Item>>& lists, Reduction& reduction, Item item,
              RowContext& context) {
    constexpr size_t kBytesPerList = 48;
    const bool is_first = reduction.count == 0;
    if (!context.check_memory(charge_.add(is_first ? kBytesPerList : 2 * sizeof item))) return;
    if (is_first) {
      reduction.first = static_cast<uint32_t>(lists.size());
      lists.emplace_back();
    }
    lists[reduction.first].push_back(item);
    ++reduction.count;
  }

  // Reservoir sampling. The samples of one group draw the same numbers.
  void sample(size_t size, Reduction& reduction, const Cell& cell, RowContext& context) {
    if (!cell.has_value() || size == 0) return;
    const auto keep = [&] {
      key_.clear();
      append_cell(key_, cell);
      return firsts_.number(key_, context);
    };
    if (reduction.count < size) return append(samples_, reduction, keep(), context);
    key_.clear();
    append_sort_key(key_, group_);
    append_sort_key(key_, ++reduction.count);
    const size_t drawn = hash_bytes(key_, secret_) % reduction.count;
    if (drawn < size) samples_[reduction.first][drawn] = keep();
  }

  // Returns the value of the nearest rank.
  double quantile_of(double fraction, const Reduction& reduction, RowContext& context) {
    constexpr double kBelowOne = 1 - 1e-15;  // 0.07 * 100 is a little more than 7
    if (reduction.count == 0) return std::numeric_limits<double>::quiet_NaN();
    std::vector<double>& numbers = quantiles_[reduction.first];
    const double rank = std::ceil(fraction * static_cast<double>(numbers.size()) * kBelowOne);
    const auto nth = numbers.begin() + static_cast<ptrdiff_t>(std::max(rank - 1, 0.0));
    std::nth_element(numbers.begin(), nth, numbers.end());
    context.steps += numbers.size();
    return *nth;
  }

  Cell result_of(const Reducer& reducer, const Reduction& reduction, RowContext& context) {
    const Reducer::Kind kind = reducer.kind;
    if (kind == Reducer::Kind::quantile)
      return Cell::of(quantile_of(reducer.amount, reduction, context));
    if (kind == Reducer::Kind::random_sample) {
      return context.list([&](const auto& add) {
        if (reduction.count == 0) return;
        for (const size_t number : samples_[reduction.first]) add(unpacked(firsts_.key(number)));
      });
    }
    if (kind == Reducer::Kind::first_value) return unpacked(firsts_.key(reduction.first));
    if (kind == Reducer::Kind::stddev) return Cell::of(reduction.standard_deviation());
    if (kind == Reducer::Kind::count_distinct)
      return Cell::of(static_cast<double>(reduction.count));
    return context.list([&](const auto& add) {
      uint32_t number = reduction.first;
      for (uint64_t i = 0; i < reduction.count; ++i, number = successors_[number]) {
        add(unpacked(distinct_.key(number)));
      }
    });
  }

  const GroupStep& step_;
  HashSecret secret_;
  KeyNumbering groups_;
  KeyNumbering distinct_;  // a packed value, followed by the position of its reduction
  KeyNumbering firsts_;    // also has the sampled values
  std::deque<std::vector<double>> quantiles_;
  std::deque<std::vector<size_t>> samples_;
  std::deque<Reduction> reductions_;  // by group, and then by reducer
  std::deque<Subtotal> subtotals_;    // likewise
  size_t reductions_per_group_ = 0;
  size_t subtotals_per_group_ = 0;
  std::vector<size_t> positions_;    // of each reducer within its group's reductions or subtotals
  std::deque<uint32_t> successors_;  // links the distinct values of each reduction
  MemoryCharge charge_;
  std::string key_;
  size_t pulled_ = 0;

  // The progress within the current row.
  std::vector<size_t> offsets_;
  bool has_group_ = false;
  bool has_more_groups_ = false;
  size_t group_ = 0;
  size_t reducer_ = 0;
  size_t item_offset_ = 0;
  FieldReader encoded_{std::string_view()};
};

}  // namespace

std::unique_ptr<RowStage> make_group_stage(const GroupStep& step, HashSecret secret,
                                           MemoryAccount* memory) {
  return std::make_unique<GroupStage>(step, secret, memory);
}

}  // namespace quoris::search
