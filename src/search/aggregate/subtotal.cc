#include "search/aggregate/subtotal.h"

#include <cmath>
#include <limits>

#include "base/field_codec.h"

namespace quoris::search {
namespace {

bool finds_extreme(const Reducer& reducer) {
  return reducer.kind == Reducer::Kind::min || reducer.kind == Reducer::Kind::max;
}

}  // namespace

void Subtotal::add(const Reducer& reducer, const CellRow& row, RowContext& context) {
  if (reducer.kind != Reducer::Kind::count) {
    context.touch(row[reducer.column].bytes.size());
    const std::optional<double> number = row[reducer.column].to_number();
    if (!number) return;
    finds_extreme(reducer) ? keep_extreme(reducer, *number) : sum_.add(*number);
  }
  ++count_;
}

void Subtotal::keep_extreme(const Reducer& reducer, double number) {
  const double kept = count_ == 0 ? number : sum_.value();
  sum_ = ExactSum();
  sum_.add(reducer.kind == Reducer::Kind::min ? std::fmin(kept, number) : std::fmax(kept, number));
}

void Subtotal::encode(const Reducer& reducer, std::string& out) const {
  append_fields(out, count_);
  if (count_ > 0 && reducer.kind != Reducer::Kind::count) sum_.encode(out);
}

bool Subtotal::add_encoded(const Reducer& reducer, FieldReader& reader) {
  uint64_t count = 0;
  if (!reader.get(count)) return false;
  if (count > 0 && reducer.kind != Reducer::Kind::count) {
    ExactSum extreme;
    if (!(finds_extreme(reducer) ? extreme : sum_).add_encoded(reader)) return false;
    if (finds_extreme(reducer)) keep_extreme(reducer, extreme.value());
  }
  count_ += count;
  return true;
}

double Subtotal::result(const Reducer& reducer) const {
  using Limits = std::numeric_limits<double>;
  switch (reducer.kind) {
    case Reducer::Kind::sum:
      return sum_.value();
    case Reducer::Kind::min:
      return count_ == 0 ? Limits::infinity() : sum_.value();
    case Reducer::Kind::max:
      return count_ == 0 ? -Limits::infinity() : sum_.value();
    case Reducer::Kind::avg:
      return count_ == 0 ? Limits::quiet_NaN() : sum_.value() / static_cast<double>(count_);
    default:
      return static_cast<double>(count_);
  }
}

}  // namespace quoris::search
