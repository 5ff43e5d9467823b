// UnionQueue: the terms or children of a union, ordered by where their next match can be.
//
// Updates make ids sparse, until each document may have its own window. So a window must not cost
// anything for the members that have no match in it.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <queue>
#include <utility>
#include <vector>

#include "search/doc_id.h"

namespace quoris::search::matching {

class UnionQueue {
 public:
  using Entry = std::pair<DocId, size_t>;

  // Returns one of the `members` that may match below `end`, and the same one until postpone().
  // Members may be appended between windows.
  [[nodiscard]] std::optional<size_t> due(size_t members, DocId end) {
    if (current_) return current_;
    if (heap_.size() < members) {
      current_ = heap_.size();
    } else if (next() < end) {
      current_ = heap_.top().second;
      heap_.pop();
    }
    return current_;
  }

  // The due member has no further match below this id.
  void postpone(DocId doc) {
    if (current_) heap_.emplace(doc, *current_);
    current_.reset();
  }

  [[nodiscard]] DocId next() const { return heap_.empty() ? kEndOfDocs : heap_.top().first; }

 private:
  std::priority_queue<Entry, std::vector<Entry>, std::greater<>> heap_;
  std::optional<size_t> current_;
};

}  // namespace quoris::search::matching
