// CommitDelay: lets a primary that lacks CPU commit the writes of its returning clients together.
//
// Clients that wait for each reply split into waves, and each wave costs every replica a frame and
// an fsync. So the primary *holds* a batch of their writes: it neither sends nor syncs it until the
// others have written too, for at most a millisecond. A connection is *returning* if its next
// command has usually come soon after the commit of its write, and not before. The write of any
// other connection ends the hold, and so does a read that waits for a held change.
//
// A hold only postpones acknowledgements, so no guarantee depends on it. Pure.
// docs/internals/protocol.md, "Commit delay".
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <unordered_map>

#include "base/ids.h"

namespace quoris::data {

class CommitDelay {
 public:
  struct Client {
    NodeNumber node{0};
    uint64_t connection = 0;
  };

  // Begins or continues to watch the connections. Without `may_hold`, it holds nothing.
  void start(bool may_hold) {
    is_started_ = true;
    may_hold_ = may_hold;
  }

  void stop() {
    if (is_started_) *this = CommitDelay();
  }

  [[nodiscard]] bool is_started() const { return is_started_; }

  // Called before a command runs. `change` is the number that its change would get; 0 for a read.
  // REQUIRES: is_started().
  void on_command(Client client, uint64_t change, uint64_t now_us);

  void on_change(size_t bytes) { batch_.bytes += is_started_ ? bytes : 0; }

  void on_read_awaits(uint64_t change) {
    if (batch_.writers > 0 && change >= batch_.first_change) batch_.is_urgent = true;
  }

  // Returns the time at which the hold ends at the latest, or 0 if nothing is held.
  [[nodiscard]] uint64_t until_us() const;

  // Returns true if the batch is still held. `committed` is the change count that a quorum has.
  [[nodiscard]] bool end_turn(uint64_t now_us, uint64_t committed);

  // Forgets the connections that have not written since the last call.
  void prune();

  [[nodiscard]] size_t connections() const { return connections_.size(); }

 private:
  struct Connection {
    uint64_t change = 0;   // of its last write; 0 once its next command has come
    uint64_t turn = 0;     // of that write
    uint64_t batch = 0;    // the last one that it has joined
    uint16_t returns = 0;  // a bit for each of its last writes: the next command came in time
  };

  // The writes since the last release.
  struct Batch {
    uint64_t number = 1;
    uint64_t began_us = 0;
    uint64_t first_change = 0;
    size_t writers = 0;  // returning connections
    size_t bytes = 0;
    bool is_urgent = false;
  };

  struct Commit {
    uint64_t count = 0;
    uint64_t at_us = 0;
  };

  void judge_return(Connection& connection, uint64_t now_us);
  void forget_old_commits(uint64_t now_us);

  std::unordered_map<uint64_t, Connection> connections_;
  Batch batch_;
  // The batch waits for the `awaited_` connections that have joined one since this batch.
  uint64_t awaited_since_ = 1;
  size_t awaited_ = 0;
  std::deque<Commit> recent_commits_;
  uint64_t committed_ = 0;
  uint64_t committed_long_ago_ = 0;  // the count before `recent_commits_`
  uint64_t turn_ = 1;
  uint64_t pruned_turn_ = 0;
  bool is_started_ = false;
  bool may_hold_ = false;
};

}  // namespace quoris::data
