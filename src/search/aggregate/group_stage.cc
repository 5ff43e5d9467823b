#include "search/aggregate/group_stage.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <limits>

#include "search/aggregate/key_numbering.h"

namespace quoris::search {
namespace {

// The state of one reducer in one group.
struct Reduction {
  uint64_t count = 0;
  double value = 0;    // the sum, the extreme, or STDDEV's mean
  double squares = 0;  // of the deviations from that mean
  // The numbers of kept values: TOLIST's first and last, or FIRST_VALUE's value and sort key.
  // QUANTILE and RANDOM_SAMPLE have the position of their list in `first`.
  uint32_t first = 0;
  uint32_t last = 0;

  void add_number(Reducer::Kind kind, double number) {
    ++count;
    if (kind == Reducer::Kind::min) {
      value = count == 1 ? number : std::fmin(value, number);
    } else if (kind == Reducer::Kind::max) {
      value = count == 1 ? number : std::fmax(value, number);
    } else if (kind == Reducer::Kind::stddev) {  // Welford's method
      const double deviation = number - value;
      value += deviation / static_cast<double>(count);
      squares += deviation * (number - value);
    } else {
      value += number;
    }
  }

  [[nodiscard]] double number(Reducer::Kind kind) const {
    using Limits = std::numeric_limits<double>;
    const auto size = static_cast<double>(count);
    switch (kind) {
      case Reducer::Kind::sum:
        return value;
      case Reducer::Kind::min:
        return count == 0 ? Limits::infinity() : value;
      case Reducer::Kind::max:
        return count == 0 ? -Limits::infinity() : value;
      case Reducer::Kind::avg:
        return count == 0 ? Limits::quiet_NaN() : value / size;
      case Reducer::Kind::stddev:
        return count < 2 ? 0 : std::sqrt(squares / (size - 1));
      default:
        return size;
    }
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
        offsets_(step.keys.size()) {}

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
      row[column++] = result_of(reducer, reductions_.front(), context);
      reductions_.pop_front();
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
    group_ = groups_.number(key_, context);
    const size_t added = groups_.size() * step_.reducers.size() - reductions_.size();
    if (added > 0 && context.check_memory(charge_.add(added * sizeof(Reduction)))) {
      reductions_.resize(reductions_.size() + added);
    }
  }

  // Returns false while TOLIST or RANDOM_SAMPLE has more items of this row to add.
  bool reduce(const CellRow& row, RowContext& context) {
    const Reducer& reducer = step_.reducers[reducer_];
    const size_t position = group_ * step_.reducers.size() + reducer_;
    Reduction& reduction = reductions_[position];
    if (reducer.kind == Reducer::Kind::count) {
      ++reduction.count;
      return true;
    }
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
      if (number && reducer.kind != Reducer::Kind::quantile) {
        reduction.add_number(reducer.kind, *number);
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
    if (kind != Reducer::Kind::to_list) return Cell::of(reduction.number(kind));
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
  std::deque<uint32_t> successors_;   // links the distinct values of each reduction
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
};

}  // namespace

std::unique_ptr<RowStage> make_group_stage(const GroupStep& step, HashSecret secret,
                                           MemoryAccount* memory) {
  return std::make_unique<GroupStage>(step, secret, memory);
}

}  // namespace quoris::search
