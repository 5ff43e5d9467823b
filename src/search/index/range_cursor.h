// RangeCursor: finds the documents that have a number in a range, or a place in a circle.
//
// It scans the field in id order. If the range is narrow, it collects and sorts its ids once
// the scan has cost about as much as that. It stays valid while the index changes.
#pragma once

#include <cstddef>
#include <limits>
#include <optional>
#include <span>
#include <vector>

#include "command/geo/geohash.h"
#include "search/doc_id.h"
#include "search/index/number_index.h"
#include "search/work.h"

namespace quoris::search {

// The bounds are not NaN.
struct NumberRange {
  double min = -std::numeric_limits<double>::infinity();
  double max = std::numeric_limits<double>::infinity();
  bool excludes_min = false;
  bool excludes_max = false;

  [[nodiscard]] bool contains(double value) const {
    return (excludes_min ? value > min : value >= min) &&
           (excludes_max ? value < max : value <= max);
  }
};

class RangeCursor {
 public:
  RangeCursor(const NumberIndex& index, const NumberRange& range);
  // REQUIRES: the centre is on the map.
  RangeCursor(const NumberIndex& index, const command::geo::Shape& circle);

  // Returns the first document at or after `target`, or kEndOfDocs. It may exceed the budget by a
  // scan of the field, about 3 ms for a million documents. REQUIRES: target > kNoDoc.
  DocId seek(DocId target, Work& work);

  // Tests one document in constant time, which is faster if another cursor leads.
  [[nodiscard]] bool contains(DocId doc, Work& work) const;

  // About how many documents matched when the cursor was made.
  [[nodiscard]] size_t estimate() const { return estimate_; }

  // The collected ids take up to about 128 KB.
  [[nodiscard]] size_t memory() const { return collected_.capacity() * sizeof(DocId); }

 private:
  void add(const NumberRange& range);
  [[nodiscard]] ListPosition begin_of(const NumberRange& range) const;
  [[nodiscard]] ListPosition end_of(const NumberRange& range) const;
  [[nodiscard]] bool matches(std::span<const double> values, Work& work) const;
  [[nodiscard]] bool is_in_circle(double geohash, Work& work) const;
  [[nodiscard]] DocId find(DocId target, Work& work);
  [[nodiscard]] DocId find_collected(DocId target, Work& work) const;
  [[nodiscard]] DocId scan_zone(DocId target, Work& work);
  void collect(Work& work);

  const NumberIndex* index_;
  std::vector<NumberRange> ranges_;
  std::optional<command::geo::Shape> circle_;
  size_t estimate_ = 0;
  size_t scanned_ = 0;
  bool has_tried_collecting_ = false;
  std::vector<DocId> collected_;  // all matches below collected_end_; some may be removed by now
  DocId collected_end_ = kNoDoc;
  // The last seek saw no match in [gap_begin_, gap_end_). Ids only grow, so none can appear.
  DocId gap_begin_ = kNoDoc;
  DocId gap_end_ = kNoDoc;
};

}  // namespace quoris::search
