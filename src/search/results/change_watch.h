// ChangeWatch: tells a job what has happened to its index while the job was paused.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "search/index/index.h"
#include "search/results/part_task.h"

namespace quoris::search {

class ChangeWatch {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;

    // A document was written, removed, or has expired.
    virtual void note_change(const PartView& view) = 0;
    virtual void cancel(DocId doc) = 0;
    // Too many documents were removed to name them.
    virtual void start_over(const PartView& view) = 0;
  };

  // Called after each slice but the last.
  void pause(const PartView& view) {
    if (has_paused()) return;
    removals_ = view.index.watch_removals();
    changes_ = view.index.changes();
    expired_.at_ms = view.scope.now_ms;
  }

  [[nodiscard]] bool has_paused() const { return removals_ != nullptr; }

  // Called before each slice. Returns false if the budget did not suffice.
  [[nodiscard]] bool resume(const PartView& view, Work& work, Listener& listener) {
    constexpr size_t kStepsToCancel = 20;
    if (!has_paused()) return true;
    recent_ = view.index.changes() - std::exchange(changes_, view.index.changes());
    if (recent_ > 0) listener.note_change(view);
    if (std::exchange(removals_->has_overflowed, false)) listener.start_over(view);
    // The writers have paid far more for these, and the job must keep pace with them.
    for (const DocId doc : removals_->docs) listener.cancel(doc);
    removals_->docs.clear();
    while (const auto* due = view.index.documents().due_keys().next(expired_, view.scope.now_ms)) {
      expired_ = *due;
      ++recent_;
      listener.note_change(view);
      listener.cancel(due->doc);
      work.spend(kStepsToCancel);
      if (work.is_spent()) return false;
    }
    return true;
  }

  // Returns the number of changes that the last resume() has found.
  [[nodiscard]] size_t recent() const { return recent_; }

 private:
  std::shared_ptr<RemovalLog> removals_;
  uint64_t changes_ = 0;
  size_t recent_ = 0;
  DueList::Item expired_;
};

}  // namespace quoris::search
