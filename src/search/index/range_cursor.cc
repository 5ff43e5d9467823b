#include "search/index/range_cursor.h"

#include <algorithm>
#include <cmath>

namespace quoris::search {
namespace {

// Sorting this many ids takes about a millisecond.
constexpr size_t kRangeCollectedMax = 16'384;
// Collecting and sorting one id costs about as much as scanning this many values.
constexpr size_t kRangeScansPerCollected = 16;
constexpr size_t kRangeScansPerStep = 3;
constexpr size_t kRangeStepsPerLookup = 3;
constexpr size_t kRangeStepsPerDistance = 10;

// Returns one box around the circle, or two if it crosses the date line. The squares that GEOSEARCH
// uses would miss places there and beyond a pole.
std::vector<command::geo::Edges> boxes_around_circle(const command::geo::Shape& circle) {
  using command::geo::radians;
  constexpr double kMetresPerDegreeMin = 111'000;
  const auto [longitude, latitude] = circle.centre;
  const double height = std::clamp((circle.radius + 1) / kMetresPerDegreeMin, 0.0, 180.0);
  const double south = std::max(latitude - height, -command::geo::kLatitudeMax);
  const double north = std::min(latitude + height, command::geo::kLatitudeMax);
  if (std::abs(latitude) + height > 89) return {{-180, south, 180, north}};
  const double width =
      command::geo::degrees(std::asin(std::sin(radians(height)) / std::cos(radians(latitude))));
  const double west = std::remainder(longitude - width, 360);
  const double east = std::remainder(longitude + width, 360);
  if (west <= east) return {{west, south, east, north}};
  return {{west, south, 180, north}, {-180, south, east, north}};
}

}  // namespace

RangeCursor::RangeCursor(const NumberIndex& index, const NumberRange& range) : index_(&index) {
  add(range);
}

RangeCursor::RangeCursor(const NumberIndex& index, const command::geo::Shape& circle)
    : index_(&index), circle_(circle) {
  for (const command::geo::Edges& box : boxes_around_circle(circle)) {
    const command::geo::Place middle{(box.west + box.east) / 2, (box.south + box.north) / 2};
    for (const command::geo::ScoreRange& square : command::geo::squares_over(box, middle)) {
      add({.min = square.first, .max = square.end, .excludes_max = true});
    }
  }
}

DocId RangeCursor::seek(DocId target, Work& work) {
  const bool is_in_gap = target >= gap_begin_ && target < gap_end_;
  const DocId found = find(is_in_gap ? gap_end_ : target, work);
  gap_begin_ = target;
  gap_end_ = std::min(found, index_->last_doc_ + 1);
  return found;
}

bool RangeCursor::contains(DocId doc, Work& work) const {
  work.spend(kRangeStepsPerLookup);
  return matches(index_->values(doc), work);
}

void RangeCursor::add(const NumberRange& range) {
  ranges_.push_back(range);
  estimate_ += index_->by_value_.estimate_distance(begin_of(range), end_of(range));
}

ListPosition RangeCursor::begin_of(const NumberRange& range) const {
  return index_->lower_bound(range.min, range.excludes_min ? kEndOfDocs : kNoDoc);
}

ListPosition RangeCursor::end_of(const NumberRange& range) const {
  return index_->lower_bound(range.max, range.excludes_max ? kNoDoc : kEndOfDocs);
}

bool RangeCursor::matches(std::span<const double> values, Work& work) const {
  work.spend(values.size() / kRangeScansPerStep);
  for (const double value : values) {
    for (const NumberRange& range : ranges_) {
      if (range.contains(value) && is_in_circle(value, work)) return true;
    }
  }
  return false;
}

bool RangeCursor::is_in_circle(double geohash, Work& work) const {
  if (!circle_) return true;
  work.spend(kRangeStepsPerDistance);
  return circle_->distance_within(command::geo::place_of(geohash)) >= 0;
}

DocId RangeCursor::find(DocId target, Work& work) {
  constexpr unsigned kBits = NumberIndex::kZoneBits;
  const auto overlaps = [&](uint64_t, const NumberIndex::Zone& zone) {
    work.spend(1);
    return std::ranges::any_of(ranges_, [&](const NumberRange& range) {
      return range.min <= zone.max && range.max >= zone.min;
    });
  };
  while (true) {
    const bool is_worth_it = scanned_ + (size_t{1} << kBits) >= estimate_ * kRangeScansPerCollected;
    if (is_worth_it && !has_tried_collecting_) collect(work);
    if (target < collected_end_) {
      if (const DocId found = find_collected(target, work); found != kEndOfDocs) return found;
      target = collected_end_;
    }
    work.spend(kRangeStepsPerLookup);
    const uint64_t zone = index_->zones_.scan(target >> kBits, overlaps);
    if (zone == kEndOfDocs) return kEndOfDocs;
    target = scan_zone(std::max(target, zone << kBits), work);
    if (target >> kBits == zone) return target;
  }
}

DocId RangeCursor::find_collected(DocId target, Work& work) const {
  for (auto at = std::ranges::lower_bound(collected_, target); at != collected_.end(); ++at) {
    work.spend(kRangeStepsPerLookup);
    if (index_->by_doc_.find(*at) != nullptr) return *at;
  }
  return kEndOfDocs;
}

// Returns the next match in the target's zone, or else the first document after that zone.
DocId RangeCursor::scan_zone(DocId target, Work& work) {
  const DocId last = target | ((DocId{1} << NumberIndex::kZoneBits) - 1);
  size_t count = 0;
  const DocId found = index_->by_doc_.scan(target, [&](DocId doc, const double& stored) {
    ++count;
    return doc > last || matches(index_->expand(doc, stored), work);
  });
  scanned_ += count;
  work.spend(count * ranges_.size() / kRangeScansPerStep);
  return found;
}

void RangeCursor::collect(Work& work) {
  has_tried_collecting_ = true;
  if (estimate_ > kRangeCollectedMax) return;
  const auto& items = index_->by_value_;
  std::vector<DocId> docs;
  size_t seen = 0;
  for (const NumberRange& range : ranges_) {
    const ListPosition end = end_of(range);
    for (ListPosition at = begin_of(range); at < end; at = items.next(at)) {
      if (++seen > kRangeCollectedMax) return;
      work.spend(kRangeScansPerCollected / kRangeScansPerStep);
      if (is_in_circle(items[at].value, work)) docs.push_back(items[at].doc);
    }
  }
  std::ranges::sort(docs);
  collected_ = std::move(docs);
  collected_end_ = index_->last_doc_ + 1;
}

}  // namespace quoris::search
