// QueryLoop: runs the slices of all paused queries of a node, in rotation.
//
// A query's first slice runs when it arrives. Each later one comes from here: for a standalone
// node's commands, a replica's reads, a primary's jobs, and merges.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>

namespace quoris::server {

class Indexing;

class QueryLoop {
 public:
  // Returns the place for a function that runs one slice. The caller sets it at once. It is called
  // once, even if its query has ended by then.
  [[nodiscard]] std::function<void()>& add() { return slices_.emplace_back(); }

  // Runs slices until the turn's budget is spent, but none that is added meanwhile.
  void run(const Indexing& indexing);

  [[nodiscard]] size_t size() const { return slices_.size(); }

 private:
  std::deque<std::function<void()>> slices_;
};

}  // namespace quoris::server
