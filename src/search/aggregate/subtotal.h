// Subtotal: the state of COUNT, SUM, AVG, MIN or MAX. Subtotals combine in any order.
#pragma once

#include <cstdint>
#include <string>

#include "search/aggregate/exact_sum.h"
#include "search/aggregate/steps.h"

namespace quoris::search {

[[nodiscard]] inline bool has_subtotal(const Reducer& reducer) {
  using Kind = Reducer::Kind;
  return reducer.kind == Kind::count || reducer.kind == Kind::sum || reducer.kind == Kind::avg ||
         reducer.kind == Kind::min || reducer.kind == Kind::max;
}

// REQUIRES: all calls pass the same reducer, for which has_subtotal() is true.
class Subtotal {
 public:
  void add(const Reducer& reducer, const CellRow& row, RowContext& context);

  void encode(const Reducer& reducer, std::string& out) const;
  // Adds the subtotal that encode() has written. Returns false if it is malformed.
  [[nodiscard]] bool add_encoded(const Reducer& reducer, FieldReader& reader);

  [[nodiscard]] double result(const Reducer& reducer) const;

  // Returns the bytes outside the object, which never shrink.
  [[nodiscard]] size_t memory() const { return sum_.memory(); }

 private:
  void keep_extreme(const Reducer& reducer, double number);

  uint64_t count_ = 0;
  ExactSum sum_;  // for MIN and MAX, the extreme alone
};

}  // namespace quoris::search
