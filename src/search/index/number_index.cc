#include "search/index/number_index.h"

#include <algorithm>

#include "base/assert.h"

namespace quoris::search {

void NumberIndex::put(DocId doc, std::span<const double> values, Breath& breath) {
  if (values.empty()) return;
  QUORIS_ASSERT(doc > last_doc_);
  last_doc_ = doc;
  by_doc_[doc] = values.size() == 1 ? values[0] : std::numeric_limits<double>::quiet_NaN();
  if (values.size() > 1) {
    several_[doc].assign(values.begin(), values.end());
    several_memory_ += footprint::of_bytes(values.size_bytes());
  }
  Zone& zone = zones_[doc >> kZoneBits];
  ++zone.documents;
  for (const double value : values) {
    zone.min = std::min(zone.min, value);
    zone.max = std::max(zone.max, value);
    by_value_.insert(lower_bound(value, doc + 1), {.value = value, .doc = doc});
    breath.work();
  }
}

size_t NumberIndex::remove(DocId doc, Breath& breath) {
  const std::span<const double> old = values(doc);
  for (const double value : old) {
    by_value_.erase(lower_bound(value, doc));
    breath.work();
  }
  if (!old.empty()) erase_by_doc(doc);
  return old.size();
}

size_t NumberIndex::memory() const {
  return by_doc_.memory() + several_.memory() + several_memory_ + zones_.memory() +
         by_value_.memory();
}

bool NumberIndex::release(Work& work) {
  constexpr size_t kStepsPerDocument = 8;
  while (!by_value_.empty() && !work.is_spent()) work.spend(by_value_.drop_leaf());
  while (!by_doc_.empty() && !work.is_spent()) {
    erase_by_doc(by_doc_.last());
    work.spend(kStepsPerDocument);
  }
  return by_doc_.empty();
}

ListPosition NumberIndex::lower_bound(double value, DocId doc) const {
  return by_value_.lower_bound(
      [=](const Item& item) { return item.value != value ? item.value < value : item.doc < doc; });
}

void NumberIndex::erase_by_doc(DocId doc) {
  if (const std::vector<double>* several = several_.find(doc)) {
    several_memory_ -= footprint::of_bytes(several->size() * sizeof(double));
    several_.erase(doc);
  }
  by_doc_.erase(doc);
  if (--zones_[doc >> kZoneBits].documents == 0) zones_.erase(doc >> kZoneBits);
}

}  // namespace quoris::search
