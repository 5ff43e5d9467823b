#include "search/query/matcher.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "search/query/errors.h"
#include "search/query/evaluator.h"
#include "search/query/probe.h"

namespace quoris::search {

class Matcher::State {
 public:
  using Slice = matching::Slice;

  State(const Query& query, Scorer scorer, std::optional<Statistics> given)
      : tree_(query.tree),
        is_ranked_(scorer == Scorer::bm25 && query.needs_statistics),
        sources_(*tree_),
        ranking_(sources_, std::move(given)),
        evaluator_(sources_, is_ranked_ ? &ranking_ : nullptr) {}

  Result<bool> prepare(const Slice& slice) {
    if (sources_.end() == kNoDoc) sources_.begin_round(slice.index);
    Result<bool> is_open = sources_.open(slice);
    if (!is_open || !*is_open) return is_open;
    return !is_ranked_ || ranking_.count(slice);
  }

  Result<bool> run(const Slice& slice, std::vector<Hit>& hits) {
    return tree_->nearest ? find_nearest(slice, hits) : list_matches(slice, hits);
  }

  [[nodiscard]] Statistics statistics() const { return ranking_.statistics(); }

  [[nodiscard]] std::optional<double> distance(size_t which, DocId doc) const {
    const Neighbor* found = sources_.neighbors(tree_->distances[which]).seek(doc);
    if (found == nullptr || found->doc != doc) return std::nullopt;
    return found->distance;
  }

  [[nodiscard]] size_t memory() const {
    return sizeof(State) + tree_->memory + sources_.memory() + evaluator_.memory() +
           candidates_.capacity() * sizeof(Hit);
  }

 private:
  static constexpr size_t kOvertimeMax = 50 * kStepsPerMs;

  Result<bool> list_matches(const Slice& slice, std::vector<Hit>& hits) {
    const size_t spent_before = slice.work.spent();
    Result<bool> is_done = run_rounds(slice, hits);
    if (!is_done || *is_done) return is_done;
    slice_steps_ = std::max(slice_steps_, slice.work.spent() - spent_before);
    if (overtime_ > 0) {
      Work extra(overtime_);
      is_done = run_rounds({slice.index, slice.scope, extra}, hits);
      slice.work.spend(extra.spent());
    }
    if (is_done && !*is_done) ++pauses_;
    return is_done;
  }

  Result<bool> run_rounds(const Slice& slice, std::vector<Hit>& hits) {
    for (;;) {
      Result<bool> is_done = prepare(slice);
      if (is_done && *is_done) is_done = evaluator_.run(slice, hits);
      if (!is_done || !*is_done) return is_done;
      if (sources_.end() > slice.documents().last_id()) {
        pauses_ = 0;
        previous_pauses_ = SIZE_MAX;
        return true;
      }
      // Each round must halve the backlog of writes. Otherwise the slices grow, so the query ends.
      if (2 * pauses_ > previous_pauses_) {
        if (overtime_ == kOvertimeMax) {
          return Error{Errc::limit_exceeded, std::string(matching::errors::kOutpaced)};
        }
        const size_t growth = 2 + pauses_ / std::max<size_t>(previous_pauses_, 1);
        overtime_ = std::min(growth * (overtime_ + slice_steps_) - slice_steps_, kOvertimeMax);
      }
      previous_pauses_ = std::exchange(pauses_, 0);
      sources_.begin_round(slice.index);
    }
  }

  Result<bool> find_nearest(const Slice& slice, std::vector<Hit>& hits) {
    if (!has_chosen_filter_) {
      Result<bool> is_ready = prepare(slice);
      if (!is_ready || !*is_ready) return is_ready;
      if (!is_ranked_) probed_matches_ = matching::estimate_for_probing(slice, sources_);
      has_chosen_filter_ = true;
    }
    NearestFilter filter{.rank = [&](DocId doc) { return rank(slice, doc); }};
    if (!probed_matches_) {
      // The search may ask about any document, so the list must be current in each of its slices.
      Result<bool> is_current = list_matches(slice, candidates_);
      if (!is_current || !*is_current) return is_current;
      filter.next = [&](DocId doc) { return candidate_from(doc).doc; };
    }
    matching::Neighbors& nearest = sources_.neighbors(*tree_->nearest);
    if (!nearest.search(slice, filter, probed_matches_.value_or(candidates_.size()))) return false;
    for (const Neighbor& each : nearest.all()) {
      hits.push_back({.doc = each.doc, .score = is_ranked_ ? candidate_from(each.doc).score : 0});
    }
    return true;
  }

  std::optional<uint64_t> rank(const Slice& slice, DocId doc) {
    const bool passes = probed_matches_ ? matching::probe(sources_, tree_->root(), doc, slice.work)
                                        : candidate_from(doc).doc == doc;
    const Document* document = passes ? slice.visible(doc) : nullptr;
    if (document == nullptr) return std::nullopt;
    return static_cast<uint64_t>(document->version());
  }

  [[nodiscard]] Hit candidate_from(DocId doc) const {
    const auto found = std::ranges::lower_bound(candidates_, doc, {}, &Hit::doc);
    return found == candidates_.end() ? Hit{.doc = kEndOfDocs} : *found;
  }

  std::shared_ptr<const QueryTree> tree_;
  bool is_ranked_;
  matching::Sources sources_;
  matching::Ranking ranking_;
  matching::Evaluator evaluator_;

  // How often this round and the one before have let writers in.
  size_t pauses_ = 0;
  size_t previous_pauses_ = SIZE_MAX;
  size_t slice_steps_ = 1;  // the longest slice that the caller has granted
  size_t overtime_ = 0;     // the steps by which each slice is extended

  // A KNN's filter is either probed, or listed in candidates_.
  bool has_chosen_filter_ = false;
  std::optional<size_t> probed_matches_;
  std::vector<Hit> candidates_;
};

Result<Scorer> parse_scorer(std::string_view name) {
  for (const std::string_view known : {"BM25STD", "BM25", "TFIDF"}) {
    if (equals_ignoring_case(name, known)) return Scorer::bm25;
  }
  return Error{Errc::unsupported, matching::errors::no_such_scorer(name)};
}

bool is_visible(const Index& index, const Scope& scope, DocId doc) {
  return matching::find_visible(index, scope, doc) != nullptr;
}

DocumentTotals totals_of_slots(const DocumentTable& documents, const Scope& scope, Work& work) {
  constexpr size_t kSlotsPerStep = 8;
  if (scope.slots.empty()) return documents.totals();
  DocumentTotals totals;
  const size_t count = scope.slots.size();
  for (size_t first = 0, end = 0; first < count; first = ++end) {
    while (end < count && scope.slots[end]) ++end;
    if (end > first) totals += documents.totals(first, end);
  }
  work.spend(count / kSlotsPerStep);
  return totals;
}

Matcher::Matcher(const Query& query, Scorer scorer, std::optional<Statistics> statistics)
    : state_(std::make_unique<State>(query, scorer, std::move(statistics))) {}

Matcher::~Matcher() = default;
Matcher::Matcher(Matcher&&) noexcept = default;
Matcher& Matcher::operator=(Matcher&&) noexcept = default;

Result<bool> Matcher::count(const Index& index, const Scope& scope, Work& work) {
  return state_->prepare({index, scope, work});
}

Statistics Matcher::statistics() const { return state_->statistics(); }

Result<bool> Matcher::run(const Index& index, const Scope& scope, Work& work,
                          std::vector<Hit>& hits) {
  return state_->run({index, scope, work}, hits);
}

std::optional<double> Matcher::distance(size_t which, DocId doc) const {
  return state_->distance(which, doc);
}

size_t Matcher::memory() const { return state_->memory(); }

}  // namespace quoris::search
