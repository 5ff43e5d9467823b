#include "search/query/neighbors.h"

#include <algorithm>
#include <utility>

namespace quoris::search::matching {
namespace {

// Together they are well above the cost of scanning one vector.
constexpr size_t kStepsPerArrival = 100;
constexpr size_t kArrivedBytesPerStep = 16;
constexpr size_t kStepsToSortNeighbor = 8;

}  // namespace

bool Neighbors::search(const Slice& slice, const NearestFilter& filter, size_t candidates) {
  if (!clause_->field) return true;
  const VectorIndex& vectors = *slice.index.vectors(*clause_->field);
  const DocId last_id = slice.documents().last_id();
  if (!search_) {
    NearestQuery query = clause_->query;
    query.candidates = candidates;
    search_.emplace(std::move(query));
    last_id_ = last_id;
  }
  const size_t arrived = last_id - std::exchange(last_id_, last_id);
  auto answer = search_->run(vectors, filter, slice.work);
  if (!answer && arrived > 0) {
    // New documents extend the slice, so that writers can't outrun the scan.
    const size_t bytes = clause_->query.vector.bytes.size();
    Work extra(arrived * (kStepsPerArrival + bytes / kArrivedBytesPerStep));
    answer = search_->run(vectors, filter, extra);
    slice.work.spend(extra.spent());
  }
  if (!answer) return false;
  search_.reset();
  found_ = std::move(*answer);
  found_end_ = last_id + 1;
  cut_and_sort(slice);
  return true;
}

bool Neighbors::extend_range(const Slice& slice, DocId end) {
  if (!clause_->field) return true;
  const NearestQuery& query = clause_->query;
  if (found_end_ == kNoDoc) {
    const auto rank = [&](DocId doc) {
      return slice.visible(doc) == nullptr ? std::nullopt : std::optional<uint64_t>(doc);
    };
    return search(slice, {.rank = rank}, query.candidates);
  }
  const VectorIndex& vectors = *slice.index.vectors(*clause_->field);
  for (DocId doc = vectors.next_doc(found_end_); doc < end; doc = vectors.next_doc(found_end_)) {
    if (slice.work.is_spent()) return false;
    const double distance = *vectors.distance(query.vector, doc, slice.work);
    if (distance <= *query.radius) found_.push_back({.doc = doc, .distance = distance});
    found_end_ = doc + 1;
  }
  return true;
}

const Neighbor* Neighbors::seek(DocId doc) const {
  const auto found = std::ranges::lower_bound(found_, doc, {}, &Neighbor::doc);
  return found == found_.end() ? nullptr : &*found;
}

size_t Neighbors::memory() const {
  return found_.capacity() * sizeof(Neighbor) + (search_ ? search_->memory() : 0);
}

void Neighbors::cut_and_sort(const Slice& slice) {
  if (const size_t k = clause_->query.k; found_.size() > k) {
    const auto is_nearer = [&](const Neighbor& a, const Neighbor& b) {
      if (a.distance != b.distance) return a.distance < b.distance;
      if (a.rank != b.rank) return a.rank < b.rank;
      return slice.documents().find(a.doc)->key() < slice.documents().find(b.doc)->key();
    };
    std::ranges::nth_element(found_, found_.begin() + static_cast<ptrdiff_t>(k), is_nearer);
    found_.resize(k);
  }
  // A scan for a wide range finds many documents, but in order.
  if (std::ranges::is_sorted(found_, {}, &Neighbor::doc)) return;
  std::ranges::sort(found_, {}, &Neighbor::doc);
  slice.work.spend(found_.size() * kStepsToSortNeighbor);
}

}  // namespace quoris::search::matching
