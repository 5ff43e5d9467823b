// RowFolder: folds the rows of a job that have equal GROUPBY keys into one record.
//
// That record is the first of those rows in the merge's order, before any APPLY, and one more cell
// with the subtotals of them all. So the merge treats it like any row up to the reducers.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "search/aggregate/key_numbering.h"
#include "search/aggregate/subtotal.h"
#include "search/results/request_plan.h"

namespace quoris::search {

class RowFolder {
 public:
  // The plan and the context outlive the folder. REQUIRES: the plan has a folded step.
  RowFolder(const RequestPlan& plan, HashSecret secret, RowContext& context);

  // `inputs` has a cell for each input of the plan.
  void add(std::string_view sort_key, const CellRow& inputs);

  [[nodiscard]] size_t groups() const { return groups_.size(); }

  // Returns true if more groups would make records() take too long.
  [[nodiscard]] bool is_full() const;

  // Returns blocks without spare capacity.
  [[nodiscard]] std::vector<std::string> records();

 private:
  struct Group {
    std::string sort_key{};
    std::string inputs{};  // packed
    bool has_many_rows = false;
  };

  // The first byte of a group's key.
  enum class Outcome : char { passed, filtered, failed, too_slow };

  [[nodiscard]] Outcome evaluate(const CellRow& inputs);
  void keep_first(Group& group, std::string_view sort_key, const CellRow& inputs);

  const RequestPlan& plan_;
  const GroupStep& step_;
  RowContext& context_;
  KeyNumbering numbers_;
  std::vector<Group> groups_;
  std::vector<Subtotal> subtotals_;  // by group, and then by reducer
  MemoryCharge charge_;
  CellRow row_;
  CellRow stack_;
  std::string key_;
};

}  // namespace quoris::search
