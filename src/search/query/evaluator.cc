#include "search/query/evaluator.h"

#include <algorithm>

namespace quoris::search::matching {
namespace {

constexpr size_t kStepsPerFrame = 10;
constexpr size_t kStepsToQueueMember = 4;
constexpr size_t kDeferredMatchesMax = 256;

}  // namespace

void Evaluator::Frame::add_points(size_t at, Points more) {
  if (!points) points = std::make_unique_for_overwrite<WindowPoints>();
  (*points)[at] = scored.has(at) ? (*points)[at] + more : more;
  scored.add(at);
}

Result<bool> Evaluator::run(const Slice& slice, std::vector<Hit>& hits) {
  do {
    while (depth_ > 0) {
      if (slice.work.is_spent()) return false;
      if (advance(slice, *frames_[depth_ - 1])) pop(slice);
      if (error_) return *error_;
    }
    if (emitted_ < kWindowSize && !emit(slice, hits)) return false;
  } while (begin_window(slice));
  return true;
}

size_t Evaluator::memory() const {
  size_t bytes = proximity_.memory();
  for (const auto& frame : frames_) {
    bytes += sizeof(Frame) + (frame->points ? sizeof(WindowPoints) : 0);
    bytes += frame->deferred.capacity() * sizeof(TermMatch);
  }
  return bytes;
}

bool Evaluator::begin_window(const Slice& slice) {
  const NodeIndex root = sources_.tree().root();
  begin_ = slice.documents().next(std::max(end_, sources_[root].next));
  if (begin_ >= sources_.end()) return false;
  end_ = std::min(begin_ + kWindowSize, sources_.end());
  emitted_ = 0;
  push(root, WindowBits::first(end_ - begin_));
  return true;
}

Evaluator::Frame& Evaluator::push(NodeIndex node, const WindowBits& wanted) {
  if (depth_ == frames_.size()) frames_.push_back(std::make_unique<Frame>());
  Frame& frame = *frames_[depth_++];
  frame.node = node;
  frame.step = 0;
  frame.offset = 0;
  frame.wanted = wanted;
  frame.deferred.clear();
  if (ranking_ != nullptr) frame.scored = {};
  const NodeKind kind = node_of(frame).kind;
  // These begin with all wanted documents, and the others with none.
  const bool narrows = kind == NodeKind::everything || kind == NodeKind::all_of ||
                       kind == NodeKind::negation || kind == NodeKind::optional;
  frame.found = narrows ? wanted : WindowBits();
  frame.next = narrows ? kNoDoc : sources_.end();
  return frame;
}

// Hands the finished frame's result to its parent.
void Evaluator::pop(const Slice& slice) {
  slice.work.spend(kStepsPerFrame);
  Frame& frame = *frames_[--depth_];
  Source& source = sources_[frame.node];
  source.next = std::max(source.next, frame.next);
  if (source.matches) *source.matches = frame.found;
  source.window = begin_;
  if (depth_ == 0) return score_deferred(slice, frame);
  Frame& parent = *frames_[depth_ - 1];
  const NodeKind kind = node_of(parent).kind;
  if (kind == NodeKind::all_of) {
    parent.found = frame.found;
    parent.next = std::max(parent.next, source.next);
  } else if (kind == NodeKind::any_of) {
    parent.found.add(frame.found);
    sources_[parent.node].queue.postpone(std::max(source.next, end_));
  } else if (kind == NodeKind::negation) {
    parent.found.remove(frame.found);
  }
  if (!is_scored(node_of(frame))) return;
  for (size_t at = frame.scored.next(0); at < kWindowSize; at = frame.scored.next(at + 1)) {
    if (frame.found.has(at)) parent.add_points(at, (*frame.points)[at]);
    slice.work.spend(1);
  }
  slice.work.spend(frame.deferred.size());
  for (const TermMatch& match : frame.deferred) {
    if (frame.found.has(match.doc - begin_)) defer(slice, parent, match);
  }
}

// Reading a document's length misses the cache. So scoring waits until intersections have dropped
// most matches, and then takes a batch, whose misses overlap.
void Evaluator::defer(const Slice& slice, Frame& frame, const TermMatch& match) const {
  frame.deferred.push_back(match);
  if (frame.deferred.size() == kDeferredMatchesMax) score_deferred(slice, frame);
}

void Evaluator::score_deferred(const Slice& slice, Frame& frame) const {
  std::vector<TermMatch>& matches = frame.deferred;
  std::erase_if(matches,
                [&](const TermMatch& each) { return !frame.found.has(each.doc - begin_); });
  if (matches.empty()) return;
  std::array<const Document*, kDeferredMatchesMax> documents{};
  for (size_t i = 0; i < matches.size(); ++i) documents[i] = slice.documents().find(matches[i].doc);
  for (size_t i = 0; i < matches.size(); ++i) {
    if (documents[i] == nullptr) continue;  // removed during a pause
    __builtin_prefetch(documents[i]);
    __builtin_prefetch(documents[i]->key().data());  // breaks ties, and may be in the next line
  }
  for (size_t i = 0; i < matches.size(); ++i) {
    if (documents[i] == nullptr) continue;
    frame.add_points(matches[i].doc - begin_, ranking_->points(matches[i], *documents[i]));
  }
  matches.clear();
}

bool Evaluator::advance(const Slice& slice, Frame& frame) {
  const Node& node = node_of(frame);
  switch (node.kind) {
    case NodeKind::everything:
      break;
    case NodeKind::terms:
    case NodeKind::pattern:
      return match_terms(slice, frame);
    case NodeKind::range:
    case NodeKind::circle:
    case NodeKind::vector_range:
    case NodeKind::keys:
      return match_values(slice, frame);
    case NodeKind::all_of:
      return match_all(slice, frame);
    case NodeKind::any_of:
      return match_any(slice, frame);
    case NodeKind::negation:
    case NodeKind::optional:
      if (frame.step++ > 0 || (node.kind == NodeKind::optional && !is_scored(node))) break;
      push(node.children[0], frame.wanted);
      return false;
  }
  return true;
}

bool Evaluator::match_terms(const Slice& slice, Frame& frame) {
  Source& source = sources_[frame.node];
  while (const auto due = source.queue.due(source.terms.size(), end_)) {
    TermSource& term = source.terms[*due];
    if (slice.work.is_spent() || !match_term(slice, frame, term)) return false;
    source.queue.postpone(std::max(term.next, end_));
    frame.offset = 0;
    slice.work.spend(kStepsToQueueMember);
  }
  frame.next = std::min(frame.next, source.queue.next());
  return true;
}

// The wanted documents and the postings skip each other's gaps.
bool Evaluator::match_term(const Slice& slice, Frame& frame, TermSource& term) {
  const Node& node = node_of(frame);
  const bool scores = is_scored(node);
  for (size_t at = frame.wanted.next(frame.offset); at < kWindowSize;
       at = frame.wanted.next(at + 1)) {
    if (slice.work.is_spent()) {
      frame.offset = at;
      return false;
    }
    const DocId doc = term.cursor.seek(begin_ + at, slice.work);
    if (doc >= end_) {
      term.next = std::min(doc, sources_.end());
      break;
    }
    at = doc - begin_;
    if (!frame.wanted.has(at) || !occurs_in(term.cursor, node.fields, slice.work)) continue;
    frame.found.add(at);
    if (scores) defer(slice, frame, ranking_->match(slice, node, term, doc));
  }
  return true;
}

bool Evaluator::match_values(const Slice& slice, Frame& frame) {
  // A seek in a range scans the documents that it skips, so few documents are tested one by one.
  const RangeCursor* range = sources_[frame.node].range.get();
  const bool tests_each = range != nullptr && 3 * frame.wanted.count() < end_ - begin_;
  frame.next = kNoDoc;
  for (size_t at = frame.wanted.next(frame.offset); at < kWindowSize;
       at = frame.wanted.next(at + 1)) {
    if (slice.work.is_spent()) {
      frame.offset = at;
      return false;
    }
    if (tests_each) {
      if (range->contains(begin_ + at, slice.work)) frame.found.add(at);
      continue;
    }
    const DocId doc = sources_.seek(frame.node, begin_ + at, slice.work);
    if (doc >= end_) {
      frame.next = std::min(doc, sources_.end());
      break;
    }
    at = doc - begin_;
    if (frame.wanted.has(at)) frame.found.add(at);
  }
  return true;
}

bool Evaluator::match_any(const Slice& slice, Frame& frame) {
  const std::vector<NodeIndex>& children = node_of(frame).children;
  UnionQueue& queue = sources_[frame.node].queue;
  const auto due = queue.due(children.size(), end_);
  if (!due) {
    frame.next = std::min(frame.next, queue.next());
    return true;
  }
  const NodeIndex index = children[*due];
  const Node& child = sources_.tree().nodes[index];
  slice.work.spend(kStepsToQueueMember);
  Frame& inner = push(index, frame.wanted);
  if (!is_scored(child) && !child.is_compared) inner.wanted.remove(frame.found);
  return false;
}

bool Evaluator::match_all(const Slice& slice, Frame& frame) {
  const std::vector<NodeIndex>& children = sources_[frame.node].children;
  if (frame.step < children.size() && !frame.found.empty()) {
    push(children[frame.step++], frame.found);
    return false;
  }
  const Node& node = node_of(frame);
  const size_t at = node.compares_positions() ? frame.found.next(frame.offset) : kWindowSize;
  if (at == kWindowSize) return true;
  const Result<bool> is_close = proximity_.test(node, begin_ + at, at, slice.work);
  if (!is_close) {
    error_ = is_close.error();
  } else if (!*is_close) {
    frame.found.remove(at);
  }
  frame.offset = at + 1;
  return false;
}

bool Evaluator::emit(const Slice& slice, std::vector<Hit>& hits) {
  const Frame& root = *frames_[0];
  const bool sees_everything = slice.sees_everything();
  while ((emitted_ = root.found.next(emitted_)) < kWindowSize) {
    if (slice.work.is_spent()) return false;
    slice.work.spend(1);
    const DocId doc = begin_ + emitted_;
    if (slice.documents().find(doc) == nullptr) {
      emitted_ = slice.documents().next(doc) - begin_;
      continue;
    }
    if (sees_everything || slice.visible(doc) != nullptr) {
      Hit& hit = hits.emplace_back();
      hit.doc = doc;
      if (ranking_ != nullptr && root.scored.has(emitted_)) {
        hit.score = ranking_->score(slice.index.schema(), (*root.points)[emitted_]);
      }
    }
    ++emitted_;
  }
  return true;
}

}  // namespace quoris::search::matching
