// JobWaits: names the jobs that this node's queries start at primaries, and waits for their ends.
//
// Its notifications only save time. A query also asks again when its wait times out, and a primary
// drops a job that nobody asks for.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>

#include "base/env.h"
#include "routing/search/protocol.h"

namespace quoris::server {

class Runtime;

class JobWaits {
 public:
  explicit JobWaits(Runtime& runtime) : runtime_(runtime) {}

  // Returns a new token.
  [[nodiscard]] uint64_t open();
  // Cancels the token's jobs that are still running. Ignores a token that is not open.
  void close(uint64_t token);

  // Called before each round of requests, and for each answer whose job continues.
  void begin_round(uint64_t token) { waits_.at(token) = Wait(); }

  void note_running(uint64_t token, NodeNumber node) { waits_.at(token).running.insert(node); }

  // Returns the place for a function that is called when those jobs have ended, or after the
  // timeout. Returns null if they have ended already.
  [[nodiscard]] std::function<void()>* await(uint64_t token, uint64_t timeout_us);

  void on_ended(const SearchJobName& name);

  [[nodiscard]] size_t size() const { return waits_.size(); }

 private:
  struct Wait {
    std::set<NodeNumber> running{};
    size_t ended = 0;  // a notification can overtake the answer, which awaits its confirmation
    TimerId timer{0};
    std::function<void()> resume{};
  };

  void wake(uint64_t token);

  Runtime& runtime_;
  std::map<uint64_t, Wait> waits_;  // at most one per connection
  uint64_t last_token_ = 0;
};

}  // namespace quoris::server
