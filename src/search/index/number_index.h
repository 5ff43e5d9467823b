// NumberIndex: the values of a NUMERIC field, or the geohashes of a GEO field.
//
// Each value is stored by document for wide ranges and sorting, and by value for narrow ones.
#pragma once

#include <cmath>
#include <cstddef>
#include <limits>
#include <span>
#include <vector>

#include "base/breath.h"
#include "search/doc_id.h"
#include "search/index/id_map.h"
#include "search/index/sorted_list.h"
#include "search/work.h"

namespace quoris::search {

class NumberIndex {
 public:
  // REQUIRES: `doc` is above all earlier ids, and no value is NaN.
  void put(DocId doc, std::span<const double> values, Breath& breath);
  // Returns the number of values that the document had.
  size_t remove(DocId doc, Breath& breath);

  // Returns the document's values in their original order. A change invalidates them.
  [[nodiscard]] std::span<const double> values(DocId doc) const {
    const double* stored = by_doc_.find(doc);
    return stored == nullptr ? std::span<const double>() : expand(doc, *stored);
  }

  [[nodiscard]] size_t size() const { return by_value_.size(); }

  [[nodiscard]] size_t memory() const;
  bool release(Work& work);

 private:
  friend class RangeCursor;

  static constexpr unsigned kZoneBits = 10;

  struct Item {
    double value = 0;
    DocId doc = kNoDoc;
  };

  // Bounds of the values in a run of ids. A scan skips most of a field that grows with time.
  struct Zone {
    double min = std::numeric_limits<double>::infinity();
    double max = -std::numeric_limits<double>::infinity();
    size_t documents = 0;
  };

  [[nodiscard]] std::span<const double> expand(DocId doc, const double& stored) const {
    if (std::isnan(stored)) return several_.at(doc);
    return {&stored, 1};
  }

  [[nodiscard]] ListPosition lower_bound(double value, DocId doc) const;
  void erase_by_doc(DocId doc);

  IdMap<double> by_doc_;  // NaN refers to several_
  IdMap<std::vector<double>> several_;
  IdMap<Zone> zones_;
  SortedList<Item> by_value_;
  DocId last_doc_ = kNoDoc;
  size_t several_memory_ = 0;
};

}  // namespace quoris::search
