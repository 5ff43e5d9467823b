#include "search/query/proximity.h"

#include <algorithm>
#include <functional>
#include <span>

#include "search/query/errors.h"

namespace quoris::search::matching {
namespace {

// One document is tested without a pause.
constexpr size_t kPositionsMax = 2'000'000;
constexpr size_t kStepsPerPosition = 2;

}  // namespace

Result<bool> Proximity::test(const Node& node, DocId doc, size_t offset, Work& work) {
  positions_.clear();
  runs_.clear();
  for (const NodeIndex child : node.children) {
    const size_t begin = positions_.size();
    gather(child, doc, offset, work);
    if (positions_.size() > kPositionsMax) {
      return Error{Errc::limit_exceeded,
                   errors::beyond_limit(kPositionsMax, "positions to compare in one document")};
    }
    const auto run = std::span(positions_).subspan(begin);
    if (run.empty()) continue;
    if (!std::is_sorted(run.begin(), run.end())) std::sort(run.begin(), run.end());
    runs_.push_back({.at = begin, .end = positions_.size()});
  }
  if (runs_.size() < 2) return true;
  return node.in_order ? has_ordered_match(node) : has_unordered_match(node.slop);
}

void Proximity::gather(NodeIndex index, DocId doc, size_t offset, Work& work) {
  const Node& node = sources_.tree().nodes[index];
  Source& source = sources_[index];
  work.spend(1);
  if (!node.is_compared || source.window != doc - offset || !source.matches->has(offset)) return;
  for (const NodeIndex child : node.children) gather(child, doc, offset, work);
  for (TermSource& term : source.terms) {
    if (term.cursor.seek(doc, work) != doc) continue;
    Occurrence each;
    for (Occurrences all = term.cursor.occurrences(); all.next(each);) {
      if (positions_.size() > kPositionsMax) return;
      if (node.fields.empty() || node.fields[each.field]) positions_.push_back(each);
      work.spend(kStepsPerPosition);
    }
  }
}

// From each position of the first child, it takes the earliest possible one of each other child.
bool Proximity::has_ordered_match(const Node& node) {
  for (bool is_first = true; runs_[0].at < runs_[0].end; ++runs_[0].at, is_first = false) {
    for (size_t i = 1; i < runs_.size(); ++i) {
      Occurrence earliest = positions_[runs_[i - 1].at];
      if (node.is_phrase) ++earliest.position;
      Run& run = runs_[i];
      // If this child stays, so do all after it.
      if (!is_first && positions_[run.at] >= earliest) break;
      while (positions_[run.at] < earliest) {
        if (++run.at == run.end) return false;
      }
    }
    if (is_close(positions_[runs_[0].at], positions_[runs_.back().at], node.slop)) return true;
  }
  return false;
}

// Slides over the spans that have a position of each child, by advancing the earliest child.
bool Proximity::has_unordered_match(int64_t slop) {
  const auto position = [&](const Run& run) { return positions_[run.at]; };
  Occurrence last = position(std::ranges::max(runs_, {}, position));
  std::ranges::make_heap(runs_, std::greater(), position);
  while (!is_close(position(runs_[0]), last, slop)) {
    std::ranges::pop_heap(runs_, std::greater(), position);
    if (++runs_.back().at == runs_.back().end) return false;
    last = std::max(last, position(runs_.back()));
    std::ranges::push_heap(runs_, std::greater(), position);
  }
  return true;
}

bool Proximity::is_close(Occurrence first, Occurrence last, int64_t slop) const {
  const int64_t words = int64_t{last.position} - first.position + 1;
  return first.field == last.field && (slop < 0 || words - std::ssize(runs_) <= slop);
}

}  // namespace quoris::search::matching
