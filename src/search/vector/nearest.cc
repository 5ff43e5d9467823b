#include "search/vector/nearest.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <utility>

#include "base/assert.h"
#include "search/vector/beam.h"
#include "search/vector/state.h"

namespace quoris::search {
namespace {

// Documents that are kept beyond K, in case some of the best are removed during the search.
constexpr size_t kNeighborReserve = 16;
// So few candidates are always scanned, which is exact and about as fast.
constexpr size_t kAlwaysScanned = 256;
// A wider search scans, because the results of a graph walk are sorted in one step.
constexpr size_t kBeamWidthMax = 16'384;
// An unfiltered walk measures about this many nodes for each unit of its width.
constexpr size_t kVisitsPerWidth = 10;
// A walk asks the filter about so many of a node's documents, and then assumes that one passes.
constexpr size_t kOwnersAskedMax = 32;
constexpr size_t kNearestFilterSteps = 3;
// A walk is checked against its limits after this many steps.
constexpr size_t kWalkCheckSteps = 20'000;

constexpr auto kIsNearer = [](const Neighbor& a, const Neighbor& b) {
  return a.distance != b.distance ? a.distance < b.distance : a.rank < b.rank;
};

}  // namespace

// One try: a walk of the graph for the linked documents, and then a scan of all later ones.
class NearestSearch::Attempt {
 public:
  // What one slice works on.
  struct Slice {
    const VectorIndex& index;
    const VectorState& state;
    const NearestQuery& query;
    const NearestFilter& filter;
    Work& work;

    [[nodiscard]] std::optional<uint64_t> rank(DocId doc) const {
      work.spend(kNearestFilterSteps);
      return filter.rank ? filter.rank(doc) : doc;
    }
  };

  Attempt(const Slice& slice, size_t reserve)
      : kept_(slice.query.k + reserve), removals_(slice.state.removals) {
    const VectorState& state = slice.state;
    const NearestQuery& query = slice.query;
    const size_t candidates = std::min(query.candidates, state.docs);
    if (!state.graph.has_links() || state.is_degraded() || candidates <= kAlwaysScanned) return;
    const size_t vectors_per_doc = (state.by_doc.size() + state.docs - 1) / state.docs;
    // A repeated attempt is wider, so in the end it scans.
    const size_t wanted = (query.radius ? 1 : query.k) + reserve - kNeighborReserve;
    width_ = std::max<size_t>(query.ef > 0 ? query.ef : state.options.ef_runtime,
                              std::min(wanted, state.docs) * vectors_per_doc);
    if (width_ > kBeamWidthMax) return;
    visits_max_ = candidates * vectors_per_doc;
    const size_t passed = state.docs + state.graph.vacant() + state.sweeper.doomed();
    if (kVisitsPerWidth * width_ * passed / candidates >= visits_max_) return;
    phase_ = Phase::walking;
    scan_from_ = state.pending_from.key;
    beam_.begin(state.graph);
  }

  // Returns true when the scan has reached the last document.
  bool run(const Slice& slice) {
    ++slices_;
    while (phase_ == Phase::walking && !slice.work.is_spent()) walk(slice);
    while (phase_ == Phase::collecting && !slice.work.is_spent()) collect(slice);
    return phase_ == Phase::scanning && scan(slice);
  }

  // Returns nothing if documents that were left out may belong to the answer.
  std::optional<std::vector<Neighbor>> finish(const Slice& slice) {
    if (slices_ > 1) {
      const bool has_removed = removals_ != slice.state.removals;
      std::erase_if(best_, [&](const Neighbor& each) {
        return (has_removed && !slice.state.by_doc.find(each.doc)) || !slice.rank(each.doc);
      });
    }
    if (best_.size() < slice.query.k) {
      if (cutoff_ || (has_walked_ && !slice.query.radius)) return std::nullopt;
      return std::move(best_);
    }
    const Neighbor last = select(slice.query.k - 1);
    if (cutoff_ && !kIsNearer(last, *cutoff_)) return std::nullopt;
    std::erase_if(best_, [&](const Neighbor& each) { return kIsNearer(last, each); });
    return std::move(best_);
  }

  [[nodiscard]] size_t memory() const {
    return beam_.memory() + nodes_.capacity() * sizeof(NearVector) + collected_.memory() +
           best_.capacity() * sizeof(Neighbor);
  }

 private:
  enum class Phase : uint8_t { walking, collecting, scanning };

  [[nodiscard]] bool has_candidate(const Slice& slice, VectorId id) const {
    DocId doc = kNoDoc;
    for (size_t asked = 0; asked < kOwnersAskedMax; ++asked) {
      doc = slice.state.doc_of(id, doc + 1);
      if (doc >= scan_from_) return false;
      if (slice.rank(doc)) return true;
    }
    return true;
  }

  void walk(const Slice& slice) {
    BeamSearch::Goal goal{.vector = slice.query.vector.bytes.data()};
    if (beam_.level() > 0) {
      if (beam_.search(slice.state.graph, goal, slice.work)) beam_.descend();
      return;
    }
    goal.width = width_;
    goal.wants_twins = true;
    goal.counts = [&](VectorId id) { return has_candidate(slice, id); };
    if (const auto radius = slice.query.radius) {
      const double epsilon = slice.query.epsilon.value_or(slice.state.options.epsilon);
      goal.radius = std::max(*radius, *radius + std::abs(*radius) * epsilon);
    }
    Work part(kWalkCheckSteps);
    const bool is_done = beam_.search(slice.state.graph, goal, part);
    slice.work.spend(part.spent());
    if (is_done && beam_.found() >= width_) {
      nodes_ = beam_.results();
      std::ranges::reverse(nodes_);
      phase_ = Phase::collecting;
      has_walked_ = true;
    } else if (is_done || beam_.visited() > visits_max_ || beam_.found() > kBeamWidthMax) {
      phase_ = Phase::scanning;
      scan_from_ = kNoDoc;
    }
  }

  // Takes one document of a node that the walk has found. The distance is still right if the id was
  // reused, because the new node's documents are all left to the scan.
  void collect(const Slice& slice) {
    if (nodes_.empty() || (cutoff_ && nodes_.back().distance > cutoff_->distance)) {
      phase_ = Phase::scanning;
      return;
    }
    slice.work.spend(PairSet::kSteps);
    owner_ = slice.state.doc_of(nodes_.back().id, owner_ + 1);
    if (owner_ >= scan_from_) {
      nodes_.pop_back();
      owner_ = kNoDoc;
      return;
    }
    const auto rank = slice.rank(owner_);
    if (!rank) return;
    double distance = nodes_.back().distance;
    if (slice.state.docs != slice.state.by_doc.size()) {
      if (!collected_.insert({owner_})) return;
      distance = *slice.index.distance(slice.query.vector, owner_, slice.work);
    }
    offer(slice, {.doc = owner_, .distance = distance, .rank = *rank});
  }

  bool scan(const Slice& slice) {
    const VectorState& state = slice.state;
    const QueryVector& vector = slice.query.vector;
    const bool has_one_each = state.docs == state.by_doc.size();
    const bool is_dense = slice.query.candidates > state.docs / 2;
    std::span<const PairSet::Pair> pairs;
    while (!slice.work.is_spent()) {
      if (slice.filter.next) scan_from_ = slice.filter.next(scan_from_);
      if (pairs.empty() || pairs.front().key < scan_from_) {
        slice.work.spend(PairSet::kSteps);
        pairs = state.by_doc.from({scan_from_, 0});
        if (pairs.empty()) return true;
      }
      const DocId doc = pairs.front().key;
      const auto id = static_cast<VectorId>(pairs.front().value);
      pairs = pairs.subspan(1);
      scan_from_ = doc + 1;
      const auto rank = slice.rank(doc);
      if (!rank) continue;
      const auto ahead = static_cast<VectorId>(is_dense && !pairs.empty() ? pairs[0].value : id);
      const double distance =
          has_one_each ? state.graph.measure(vector.bytes.data(), id, slice.work, ahead).distance
                       : *slice.index.distance(vector, doc, slice.work);
      offer(slice, {.doc = doc, .distance = distance, .rank = *rank});
    }
    return false;
  }

  void offer(const Slice& slice, const Neighbor& neighbor) {
    if (slice.query.radius && neighbor.distance > *slice.query.radius) return;
    if (cutoff_ && !kIsNearer(neighbor, *cutoff_)) return;
    best_.push_back(neighbor);
    if (best_.size() < 2 * kept_) return;
    slice.work.spend(2 * best_.size());
    cutoff_ = select(kept_);
    best_.resize(kept_);
  }

  // Returns the neighbor at this position of the order, and moves the nearer ones before it.
  Neighbor select(size_t position) {
    const auto place = best_.begin() + static_cast<ptrdiff_t>(position);
    std::nth_element(best_.begin(), place, best_.end(), kIsNearer);
    return *place;
  }

  size_t kept_;
  uint64_t removals_;
  size_t slices_ = 0;
  Phase phase_ = Phase::scanning;
  size_t width_ = 0;
  size_t visits_max_ = 0;  // beyond them, a scan would have been cheaper
  BeamSearch beam_;
  bool has_walked_ = false;
  std::vector<NearVector> nodes_;  // found by the walk, the nearest last
  DocId owner_ = kNoDoc;           // the position among the last node's documents
  PairSet collected_;              // only used if documents have several vectors
  DocId scan_from_ = kNoDoc;
  std::vector<Neighbor> best_;
  std::optional<Neighbor> cutoff_;  // the nearest document that was left out
};

NearestSearch::NearestSearch(NearestQuery query)
    : query_(std::move(query)), reserve_(kNeighborReserve) {
  query_.k = std::min(query_.k, SIZE_MAX / 8);
}

NearestSearch::~NearestSearch() = default;
NearestSearch::NearestSearch(NearestSearch&&) noexcept = default;
NearestSearch& NearestSearch::operator=(NearestSearch&&) noexcept = default;

std::optional<std::vector<Neighbor>> NearestSearch::run(const VectorIndex& index,
                                                        const NearestFilter& filter, Work& work) {
  QUORIS_ASSERT(query_.vector.bytes.size() == index.state().graph.space().stored_bytes());
  if (query_.k == 0) return std::vector<Neighbor>();
  const Attempt::Slice slice{index, index.state(), query_, filter, work};
  for (;; reserve_ *= 8) {
    if (!attempt_) attempt_ = std::make_unique<Attempt>(slice, reserve_);
    if (!attempt_->run(slice)) return std::nullopt;
    if (auto answer = std::exchange(attempt_, nullptr)->finish(slice)) return answer;
  }
}

size_t NearestSearch::memory() const {
  return query_.vector.bytes.size() + (attempt_ ? attempt_->memory() : 0);
}

}  // namespace quoris::search
