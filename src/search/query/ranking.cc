#include "search/query/ranking.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "search/query/matcher.h"

namespace quoris::search::matching {
namespace {

constexpr double kSaturation = 1.2;   // k1
constexpr double kLengthBias = 0.75;  // b
// A term scores less than 2^6 times the largest weight, and a query has at most 2^18 terms.
constexpr double kPointsPerScore = 0x1p40;

constexpr size_t kStepsPerScore = 4;
constexpr size_t kStepsPerHiddenKey = 30;

std::string statistics_key(const TermSource& term) {
  std::string key;
  append_fields(key, static_cast<uint64_t>(term.space));
  key += term.text;
  return key;
}

// As in RediSearch, it covers all fields, also if the query names only some.
double frequency_of(const Slice& slice, const TermSource& term) {
  if (term.space != TermSpace::words && term.space != TermSpace::stems) return 1;
  double frequency = 0;
  Occurrence each;
  for (Occurrences all = term.cursor.occurrences(); all.next(each); slice.work.spend(1)) {
    frequency +=
        term.space == TermSpace::stems ? 1 : slice.index.schema().fields[each.field].weight;
  }
  return frequency;
}

}  // namespace

Ranking::Ranking(Sources& sources, std::optional<Statistics> given)
    : sources_(sources),
      is_given_(given.has_value()),
      phase_(is_given_ ? Phase::done : Phase::slots),
      statistics_(std::move(given).value_or(Statistics())) {}

bool Ranking::count(const Slice& slice) {
  while (phase_ != Phase::done) {
    if (slice.work.is_spent()) return false;
    if (phase_ == Phase::slots) count_slots(slice);
    if (phase_ == Phase::excluded) subtract_excluded(slice);
    if (phase_ == Phase::expired) subtract_expired(slice);
    if (phase_ == Phase::terms) count_term(slice);
  }
  if (statistics_.length > 0) {
    inverse_average_length_ = static_cast<double>(statistics_.documents) *
                              DocumentTotals::kUnitsPerWord /
                              static_cast<double>(statistics_.length);
  }
  return true;
}

Statistics Ranking::statistics() const {
  Statistics all = statistics_;
  for (NodeIndex node = 0; node < node_; ++node) {
    for (const TermSource& term : sources_[node].terms) {
      if (term.documents.value_or(0) > 0) all.terms[statistics_key(term)] = *term.documents;
    }
  }
  return all;
}

TermMatch Ranking::match(const Slice& slice, const Node& node, TermSource& term, DocId doc) const {
  slice.work.spend(kStepsPerScore);
  if (!term.factor) term.factor = factor(node, term);
  return {.doc = doc, .frequency = frequency_of(slice, term), .factor = *term.factor};
}

Points Ranking::points(const TermMatch& matched, const Document& document) const {
  const double frequency = matched.frequency;
  const double relative_length =
      statistics_.length == 0 ? 1 : document.length() * inverse_average_length_;
  const double share =
      frequency / (frequency + kSaturation * (1 - kLengthBias + kLengthBias * relative_length));
  // Extreme weights of fields can make it NaN.
  return share > 0 && share <= 1 ? static_cast<Points>(matched.factor * share) : 0;
}

double Ranking::score(const Schema& schema, Points points) const {
  return static_cast<double>(points) / kPointsPerScore * sources_.tree().weight_max * schema.score;
}

void Ranking::count_slots(const Slice& slice) {
  const DocumentTotals totals = totals_of_slots(slice.documents(), slice.scope, slice.work);
  statistics_.documents = totals.documents;
  statistics_.length = totals.length_units;
  now_ms_ = slice.scope.now_ms;
  phase_ = Phase::excluded;
}

void Ranking::subtract_excluded(const Slice& slice) {
  const auto& keys = slice.scope.excluded_keys;
  const auto key = excluded_ ? keys.upper_bound(*excluded_) : keys.begin();
  if (key == keys.end()) {
    phase_ = Phase::expired;
    return;
  }
  excluded_ = *key;
  const Document* document = slice.documents().find(*key);
  if (document != nullptr && is_in_slots(slice.scope, *document)) subtract(*document);
  slice.work.spend(kStepsPerHiddenKey);
}

void Ranking::subtract_expired(const Slice& slice) {
  const DueList::Item* item = slice.documents().due_keys().next(expired_, now_ms_);
  if (item == nullptr) {
    phase_ = Phase::terms;
    return;
  }
  expired_ = *item;
  if (is_in_scope(slice.scope, *item->document)) subtract(*item->document);
  slice.work.spend(kStepsPerHiddenKey);
}

// The document may be newer than the totals.
void Ranking::subtract(const Document& document) {
  const DocumentTotals hidden = DocumentTotals::of(document);
  statistics_.documents -= std::min<uint64_t>(statistics_.documents, hidden.documents);
  statistics_.length -= std::min(statistics_.length, hidden.length_units);
}

void Ranking::count_term(const Slice& slice) {
  slice.work.spend(1);
  std::vector<TermSource>& terms = sources_[node_].terms;
  if (term_ == terms.size() || !sources_.tree().nodes[node_].has_score) {
    term_ = 0;
    if (node_++ == sources_.tree().root()) phase_ = Phase::done;
    return;
  }
  TermSource& term = terms[term_];
  if (slice.sees_everything()) {
    count_ = term.cursor.documents();
    slice.work.spend(kStepsPerScore);
  } else {
    while ((counted_doc_ = term.cursor.seek(counted_doc_ + 1, slice.work)) < sources_.end()) {
      if (slice.visible(counted_doc_) != nullptr) ++count_;
      if (slice.work.is_spent()) return;
    }
  }
  term.documents = std::exchange(count_, 0);
  counted_doc_ = kNoDoc;
  ++term_;
}

double Ranking::factor(const Node& node, const TermSource& term) const {
  uint64_t counted = term.documents.value_or(0);
  if (is_given_) {
    const auto found = statistics_.terms.find(statistics_key(term));
    if (found != statistics_.terms.end()) counted = found->second;
  }
  // The term may have appeared after the counting.
  const auto with_term = static_cast<double>(std::max<uint64_t>(counted, 1));
  const double without = std::max(static_cast<double>(statistics_.documents) - with_term, 0.0);
  const double idf = std::log(1 + (without + 0.5) / (with_term + 0.5));
  return node.weight / sources_.tree().weight_max * idf * (kSaturation + 1) * kPointsPerScore;
}

}  // namespace quoris::search::matching
