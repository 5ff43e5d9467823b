// Backlog: the marked keys of one index, and the writers that must wait for it.
//
// A *round* lasts until no key is marked. Each writer may add a small share of work to a round, and
// then waits for its end. So rounds do end, which queries need, and a light writer rarely waits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "search/engine.h"

namespace quoris::search {

// A replica with more debt passes queries on. It is also the most that is indexed without a pause.
inline constexpr size_t kDebtStepsMax = 50 * kStepsPerMs;

// The sums over all backlogs of a node.
struct BacklogTotals {
  size_t keys = 0;
  size_t bytes = 0;
  size_t guessed_bytes = 0;  // of the index entries to come
  std::multiset<WriterId> throttled{};
};

class Backlog {
 public:
  // The outcome of indexing one key.
  struct Indexed {
    size_t steps = 0;
    size_t key_bytes = 0;  // both are 0 unless the document is new
    size_t index_bytes = 0;
    size_t owed_links = 0;  // the vectors that it has added to a long list of unlinked ones
  };

  explicit Backlog(BacklogTotals& totals) : totals_(totals) {}

  [[nodiscard]] size_t size() const { return marks_.size(); }

  [[nodiscard]] size_t bytes() const { return bytes_; }

  // Counts the keys that have left the backlog.
  [[nodiscard]] uint64_t popped() const { return popped_; }

  // Estimates the steps that the marked keys will take.
  [[nodiscard]] size_t debt() const { return size() * steps_per_key_; }

  [[nodiscard]] bool contains(std::string_view key) const;

  [[nodiscard]] bool ends_with(std::string_view key) const {
    return size() > 0 && marks_.back().key == key;
  }

  void push(std::string_view key, WriterId writer);
  // Counts a change of the marked keys' memory.
  void note_growth(int64_t bytes);

  [[nodiscard]] const std::string& front() const { return marks_.front().key; }

  void pop(const Indexed& indexed);

  // Returns how many keys were added to a long round since the last call. Replication and new
  // connections never wait, so indexing must keep pace with them.
  [[nodiscard]] size_t take_overdue();

  // Counts linked vectors, and releases their writers. SIZE_MAX releases all.
  void note_linked(size_t count);
  void clear();

 private:
  struct Mark {
    std::string key{};
    WriterId writer = kNoWriter;
  };

  struct Account {
    size_t used = 0;     // steps or links
    uint64_t until = 0;  // the value of linked_ that settles an account of links
    bool is_throttled = false;
  };

  using Accounts = std::map<WriterId, Account>;

  void charge(Accounts& accounts, WriterId writer, size_t amount, size_t share);
  void settle(Accounts& accounts, uint64_t until);

  BacklogTotals& totals_;
  std::deque<Mark> marks_;
  uint64_t popped_ = 0;
  size_t bytes_ = 0;
  size_t steps_per_key_ = kStepsPerMs / 50;  // a moving average
  size_t round_steps_ = 0;
  size_t overdue_ = 0;
  Accounts step_accounts_;

  uint64_t owed_links_ = 0;  // both only grow
  uint64_t linked_ = 0;
  Accounts link_accounts_;

  int64_t growth_ = 0;
  double index_bytes_per_byte_ = 1;  // a moving average over new documents
  size_t guessed_bytes_ = 0;
};

}  // namespace quoris::search
