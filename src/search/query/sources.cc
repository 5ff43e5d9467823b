#include "search/query/sources.h"

#include <algorithm>
#include <utility>

#include "search/limits.h"
#include "search/query/errors.h"

namespace quoris::search::matching {
namespace {

constexpr size_t kStepsPerLookup = 40;
constexpr size_t kStepsPerVisit = 4;
constexpr size_t kSetNodeBytes = 64;
constexpr size_t kExpandedBytesMax = size_t{16} << 20;

// Moves past the terms that share so many bytes with the current one, or only past that one.
void skip_terms(const Slice& slice, TermSpace space, size_t shared, TermWalk& walk) {
  const std::string_view prefix = walk.term().substr(0, shared);
  walk.next();
  if (prefix.empty() || prefix.back() == '\xFF') return;
  if (walk.at_end() || !walk.term().starts_with(prefix)) return;
  std::string after(prefix);
  after.back() = static_cast<char>(static_cast<uint8_t>(after.back()) + 1);
  walk = slice.index.terms(space, after);
  slice.work.spend(kStepsPerLookup);
}

}  // namespace

Sources::Sources(const QueryTree& tree)
    : tree_(tree),
      sources_(tree.nodes.size()),
      neighbors_(tree.vectors.begin(), tree.vectors.end()),
      memory_(tree.nodes.size() * sizeof(Source)) {}

void Sources::begin_round(const Index& index) {
  begin_ = std::exchange(end_, index.documents().last_id() + 1);
  terms_begin_ = std::exchange(terms_end_, index.dictionary().next_id());
  opened_ = 0;
}

Result<bool> Sources::open(const Slice& slice) {
  for (; opened_ < sources_.size(); ++opened_) {
    const bool is_collected = !slice.work.is_spent() && collect(slice);
    if (!error_.empty()) return Error{Errc::limit_exceeded, error_};
    if (!is_collected) return false;
    if (begin_ == kNoDoc) connect(slice);
    resume_term_.reset();
    resume_ = 0;
    slice.work.spend(1);
  }
  return true;
}

DocId Sources::seek(NodeIndex node, DocId from, Work& work) {
  if (RangeCursor* range = sources_[node].range.get()) {
    memory_ -= range->memory();
    const DocId doc = range->seek(from, work);
    memory_ += range->memory();
    return doc;
  }
  work.spend(kStepsPerVisit);
  if (tree_.nodes[node].kind == NodeKind::keys) {
    const auto found = keys_.lower_bound(from);
    return found == keys_.end() ? kEndOfDocs : *found;
  }
  const Neighbor* found = neighbors_[tree_.nodes[node].vector].seek(from);
  return found == nullptr ? kEndOfDocs : found->doc;
}

size_t Sources::memory() const {
  size_t bytes = memory_ + expanded_bytes_ + (expansions_ + keys_.size()) * kSetNodeBytes;
  for (const Neighbors& each : neighbors_) bytes += each.memory();
  return bytes;
}

bool Sources::collect(const Slice& slice) {
  const Node& node = tree_.nodes[opened_];
  switch (node.kind) {
    case NodeKind::pattern:
      return begin_ == kNoDoc ? expand_all(slice) : expand_new(slice);
    case NodeKind::keys:
      return find_keys(slice);
    case NodeKind::vector_range:
      return neighbors_[node.vector].extend_range(slice, end_);
    default:
      return true;
  }
}

bool Sources::expand_all(const Slice& slice) {
  const Node& node = tree_.nodes[opened_];
  const TermSpace space = node.terms[0].space;
  TermPattern pattern(node.pattern, node.terms[0].text);
  const std::string_view prefix = pattern.prefix();
  // New terms extend the slice, so that writers can't outrun the walk.
  const uint64_t next_id = slice.index.dictionary().next_id();
  const uint64_t arrived = resume_term_ ? next_id - terms_seen_ : 0;
  terms_seen_ = next_id;
  TermWalk walk = slice.index.terms(space, resume_term_ ? std::string_view(*resume_term_) : prefix);
  slice.work.spend(kStepsPerLookup);
  for (uint64_t visited = 0; !walk.at_end() && walk.term().starts_with(prefix); ++visited) {
    if (!error_.empty()) return false;
    if (slice.work.is_spent() && visited > arrived) {
      resume_term_ = walk.term();
      return false;
    }
    skip_terms(slice, space, offer(slice, pattern, walk.term()), walk);
  }
  return true;
}

bool Sources::expand_new(const Slice& slice) {
  const Node& node = tree_.nodes[opened_];
  TermPattern pattern(node.pattern, node.terms[0].text);
  while (!slice.work.is_spent() && error_.empty()) {
    const IndexedTerm* term = slice.index.dictionary().next_term(std::max(resume_, terms_begin_));
    if (term == nullptr || term->id >= terms_end_) return true;
    if (term->space() == node.terms[0].space) offer(slice, pattern, term->text());
    resume_ = term->id + 1;
    slice.work.spend(kStepsPerVisit);
  }
  return false;
}

// The first round looks up the keys. Later rounds look at their few documents instead.
bool Sources::find_keys(const Slice& slice) {
  const DocumentTable& documents = slice.documents();
  for (; !slice.work.is_spent(); ++resume_) {
    slice.work.spend(kStepsPerLookup);
    if (begin_ == kNoDoc) {
      if (resume_ == tree_.keys.size()) return true;
      if (const Document* found = documents.find(tree_.keys[resume_])) keys_.insert(found->id());
      continue;
    }
    resume_ = documents.next(std::max(resume_, begin_));
    if (resume_ >= end_) return true;
    const std::string_view key = documents.find(resume_)->key();
    if (std::binary_search(tree_.keys.begin(), tree_.keys.end(), key)) keys_.insert(resume_);
  }
  return false;
}

// Adds the term if it matches. Returns Verdict::dead_prefix.
size_t Sources::offer(const Slice& slice, TermPattern& pattern, std::string_view term) {
  slice.work.spend(kStepsPerVisit);
  const TermPattern::Verdict verdict = pattern.test(term, slice.work);
  if (verdict.is_too_costly) error_ = errors::kCostlyWildcard;
  auto& expanded = sources_[opened_].expanded;
  if (!verdict.matches || expanded.contains(term)) return verdict.dead_prefix;
  expanded_bytes_ += term.size();
  if (++expansions_ > kQueryNodesMax) {
    error_ = errors::beyond_limit(kQueryNodesMax, "terms match its wildcards and fuzzy words");
  } else if (expanded_bytes_ > kExpandedBytesMax) {
    error_ = errors::beyond_limit(kExpandedBytesMax, "bytes of terms match its wildcards");
  } else {
    const TermSpace space = tree_.nodes[opened_].terms[0].space;
    add_term(slice, space, *expanded.emplace_hint(expanded.end(), term));
  }
  return 0;
}

void Sources::add_term(const Slice& slice, TermSpace space, std::string_view text) {
  Source& source = sources_[opened_];
  source.terms.push_back(
      {.cursor = slice.index.postings(space, text), .space = space, .text = text});
  source.estimate += source.terms.back().cursor.documents();
  memory_ += sizeof(TermSource) + sizeof(UnionQueue::Entry) + text.size();
  slice.work.spend(kStepsPerLookup);
}

void Sources::connect(const Slice& slice) {
  const Node& node = tree_.nodes[opened_];
  Source& source = sources_[opened_];
  source.children = node.children;
  slice.work.spend(kStepsPerVisit * node.children.size());
  switch (node.kind) {
    case NodeKind::terms:
      source.terms.reserve(node.terms.size());
      for (const Term& term : node.terms) add_term(slice, term.space, term.text);
      break;
    case NodeKind::pattern:
      break;
    case NodeKind::range:
      source.range = std::make_unique<RangeCursor>(slice.index.numbers(node.field), node.range);
      break;
    case NodeKind::circle:
      source.range = std::make_unique<RangeCursor>(slice.index.numbers(node.field), node.circle);
      break;
    case NodeKind::vector_range:
      source.estimate = neighbors_[node.vector].all().size();
      break;
    case NodeKind::keys:
      source.estimate = keys_.size();
      break;
    case NodeKind::all_of:
      std::ranges::sort(source.children, {}, [&](NodeIndex child) {
        return std::pair(sources_[child].estimate, child);
      });
      source.estimate = sources_[source.children[0]].estimate;
      break;
    case NodeKind::any_of:
      for (const NodeIndex child : node.children) source.estimate += sources_[child].estimate;
      break;
    case NodeKind::everything:
    case NodeKind::negation:
    case NodeKind::optional:
      source.estimate = slice.documents().size();
      break;
  }
  if (source.range) {
    source.estimate = source.range->estimate();
    memory_ += sizeof(RangeCursor);
    slice.work.spend(4 * kStepsPerLookup);
  }
  if (node.is_compared) {
    source.matches = std::make_unique<WindowBits>();
    memory_ += sizeof(WindowBits);
  }
}

}  // namespace quoris::search::matching
