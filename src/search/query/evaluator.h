// Evaluator: finds a query's matches in id order, one window of ids at a time.
//
// Each node turns a bitmap of wanted documents into a bitmap of matches. The stack is explicit, so
// the evaluation can pause after any posting. A pause is harmless, because the content of an id
// never changes: a document can only vanish, and that is checked last.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "base/result.h"
#include "search/query/matcher.h"
#include "search/query/proximity.h"
#include "search/query/ranking.h"
#include "search/query/sources.h"
#include "search/query/window.h"

namespace quoris::search::matching {

class Evaluator {
 public:
  // Without a ranking, all scores are 0.
  Evaluator(Sources& sources, const Ranking* ranking)
      : sources_(sources), ranking_(ranking), proximity_(sources) {}

  // Appends the visible matches of the sources' round, and returns true at its end.
  [[nodiscard]] Result<bool> run(const Slice& slice, std::vector<Hit>& hits);

  [[nodiscard]] size_t memory() const;

 private:
  using WindowPoints = std::array<Points, kWindowSize>;

  struct Frame {
    NodeIndex node = 0;
    size_t step = 0;      // the next child, unless the node is a union
    size_t offset = 0;    // the next document
    DocId next = kNoDoc;  // becomes Source::next
    WindowBits wanted{};
    WindowBits found{};
    WindowBits scored{};  // the valid entries of `points`
    std::unique_ptr<WindowPoints> points{};
    std::vector<TermMatch> deferred{};  // not yet included in `points`

    void add_points(size_t at, Points more);
  };

  [[nodiscard]] const Node& node_of(const Frame& frame) const {
    return sources_.tree().nodes[frame.node];
  }

  [[nodiscard]] bool is_scored(const Node& node) const {
    return ranking_ != nullptr && node.has_score;
  }

  [[nodiscard]] bool begin_window(const Slice& slice);
  Frame& push(NodeIndex node, const WindowBits& wanted);
  void pop(const Slice& slice);
  void defer(const Slice& slice, Frame& frame, const TermMatch& match) const;
  void score_deferred(const Slice& slice, Frame& frame) const;

  // These return true when the frame is finished.
  [[nodiscard]] bool advance(const Slice& slice, Frame& frame);
  [[nodiscard]] bool match_terms(const Slice& slice, Frame& frame);
  [[nodiscard]] bool match_term(const Slice& slice, Frame& frame, TermSource& term);
  [[nodiscard]] bool match_values(const Slice& slice, Frame& frame);
  [[nodiscard]] bool match_any(const Slice& slice, Frame& frame);
  [[nodiscard]] bool match_all(const Slice& slice, Frame& frame);
  [[nodiscard]] bool emit(const Slice& slice, std::vector<Hit>& hits);

  Sources& sources_;
  const Ranking* ranking_;
  Proximity proximity_;
  // The ids of the current window, or of the last one.
  DocId begin_ = 1;
  DocId end_ = 1;
  std::vector<std::unique_ptr<Frame>> frames_;  // those from depth_ on wait for reuse
  size_t depth_ = 0;
  size_t emitted_ = kWindowSize;  // the offset up to which the root's matches have become hits
  std::optional<Error> error_;
};

}  // namespace quoris::search::matching
