#include "sim/check/queue_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace quoris::sim {

namespace {

// What became of an element.
struct ElementFate {
  static constexpr uint64_t kNever = ~uint64_t{0};

  const QueueHistory::Pop* pop = nullptr;  // the one that returned it
  std::optional<size_t> queued_at = {};
  std::optional<size_t> moved_at = {};

  [[nodiscard]] bool is_seen() const { return pop != nullptr || queued_at || moved_at; }

  // The element was in the queue until then at least.
  [[nodiscard]] uint64_t taken_after_us() const {
    if (queued_at) return kNever;
    return pop == nullptr ? 0 : pop->sent_us;
  }

  [[nodiscard]] bool surely_leaves_before(const ElementFate& other) const {
    if (queued_at) return other.queued_at && queued_at < other.queued_at;
    if (moved_at && other.moved_at) return moved_at < other.moved_at;
    if (other.queued_at) return is_seen();
    return pop != nullptr && pop->ended_us < other.taken_after_us();
  }
};

class QueueCheck {
 public:
  explicit QueueCheck(const QueueHistory& history)
      : history_(history), fates_(history.pushes.size()) {}

  [[nodiscard]] std::string find_duplicate();
  [[nodiscard]] std::string find_loss() const;
  [[nodiscard]] std::string find_disorder() const;
  [[nodiscard]] std::string find_late_wake_up() const;

 private:
  [[nodiscard]] std::string describe(size_t element) const;

  const QueueHistory& history_;
  std::vector<ElementFate> fates_;
};

std::string QueueCheck::describe(size_t element) const {
  const QueueHistory::Push& push = history_.pushes[element];
  std::string text =
      fmt::format("element {} (pushed from {} to {} us", element, push.sent_us, push.ended_us);
  if (const QueueHistory::Pop* const pop = fates_[element].pop) {
    text += fmt::format(", popped from {} to {} us", pop->sent_us, pop->ended_us);
  }
  return text + ")";
}

// Also fills in the fates.
std::string QueueCheck::find_duplicate() {
  for (const QueueHistory::Pop& pop : history_.pops) {
    if (!pop.element) continue;
    if (fates_[*pop.element].is_seen()) return describe(*pop.element) + " was popped twice";
    fates_[*pop.element].pop = &pop;
  }
  for (size_t i = 0; i < history_.moved.size(); ++i) {
    ElementFate& fate = fates_[history_.moved[i]];
    if (fate.moved_at || (fate.pop != nullptr && !fate.pop->moves)) {
      return describe(history_.moved[i]) + " was taken twice";
    }
    fate.moved_at = i;
  }
  for (size_t i = 0; i < history_.queued.size(); ++i) {
    ElementFate& fate = fates_[history_.queued[i]];
    if (fate.is_seen()) return describe(history_.queued[i]) + " is in the queue once too often";
    fate.queued_at = i;
  }
  return {};
}

std::string QueueCheck::find_loss() const {
  size_t uncertain_pops = 0;
  size_t uncertain_moves = 0;
  for (const QueueHistory::Pop& pop : history_.pops) {
    if (pop.outcome == Outcome::unknown) ++(pop.moves ? uncertain_moves : uncertain_pops);
  }
  for (size_t element = 0; element < fates_.size(); ++element) {
    const ElementFate& fate = fates_[element];
    if (fate.pop != nullptr) {
      if (fate.pop->moves && !fate.moved_at) return describe(element) + " is lost after its move";
    } else if (fate.moved_at) {
      if (uncertain_moves-- == 0) return describe(element) + " was moved, but no reply says so";
    } else if (!fate.queued_at && history_.pushes[element].outcome == Outcome::ok) {
      if (uncertain_pops-- == 0) return describe(element) + " is lost";
    }
  }
  return {};
}

std::string QueueCheck::find_disorder() const {
  const std::vector<QueueHistory::Push>& pushes = history_.pushes;
  for (size_t first = 0; first < pushes.size(); ++first) {
    const QueueHistory::Push& push = pushes[first];
    const bool is_acknowledged = push.outcome == Outcome::ok;
    for (size_t second = first + 1; second < pushes.size(); ++second) {
      if (!fates_[second].surely_leaves_before(fates_[first])) continue;
      const QueueHistory::Push& other = pushes[second];
      if ((push.producer == other.producer && push.connection == other.connection) ||
          (is_acknowledged && push.ended_us < other.sent_us)) {
        return fmt::format("{} has overtaken {}", describe(second), describe(first));
      }
    }
    for (const QueueHistory::Pop& pop : history_.pops) {
      if (pop.outcome != Outcome::ok || pop.element || !is_acknowledged) continue;
      if (push.ended_us >= pop.sent_us || fates_[first].taken_after_us() <= pop.ended_us) continue;
      return fmt::format("a pop timed out from {} to {} us beside {}", pop.sent_us, pop.ended_us,
                         describe(first));
    }
  }
  return {};
}

std::string QueueCheck::find_late_wake_up() const {
  std::set<uint64_t> served_us = {0};
  for (const QueueHistory::Pop& pop : history_.pops) {
    if (pop.element) served_us.insert(pop.ended_us);
  }
  for (const QueueHistory::Pop& pop : history_.pops) {
    if (pop.outcome != Outcome::ok) continue;
    for (size_t element = 0; element < fates_.size(); ++element) {
      const QueueHistory::Push& push = history_.pushes[element];
      const uint64_t from_us = std::max({push.ended_us, pop.sent_us, pop.undelayed_since_us});
      const uint64_t to_us = pop.element == element
                                 ? pop.ended_us
                                 : std::min(pop.ended_us, fates_[element].taken_after_us());
      if (push.outcome != Outcome::ok || from_us >= to_us) continue;
      const uint64_t waited_us =
          to_us - std::max(from_us, *std::prev(served_us.lower_bound(to_us)));
      if (waited_us <= history_.wake_us_max) continue;
      return fmt::format("a late wake-up: at {} us a pop has waited for {} us beside {}", to_us,
                         waited_us, describe(element));
    }
  }
  return {};
}

}  // namespace

std::string QueueHistory::check_origins() const {
  std::vector<size_t> seen = queued;
  seen.insert(seen.end(), moved.begin(), moved.end());
  for (const Pop& pop : pops) {
    if (pop.element) seen.push_back(*pop.element);
  }
  const auto wrong = std::ranges::find_if(seen, [this](size_t element) {
    return element >= pushes.size() || pushes[element].outcome == Outcome::refused;
  });
  if (wrong == seen.end()) return {};
  return fmt::format("element {} shows, but its push was refused or never sent", *wrong);
}

std::string QueueHistory::check_queue() const {
  QueueCheck check(*this);
  std::string violation = check.find_duplicate();
  if (violation.empty()) violation = check.find_loss();
  if (violation.empty()) violation = check.find_disorder();
  return violation.empty() ? check.find_late_wake_up() : violation;
}

}  // namespace quoris::sim
