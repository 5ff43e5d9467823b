// KeyMerge: gives the keys that this node had of its own to the primaries of the cluster, while the
// map says that members do so (topology/merge.h).
//
// They lie aside (cluster/member/standalone_keys.h). Slice by slice they go to their primaries;
// what has been taken, and is safe there, is removed here. So a crash at any moment loses nothing.
// When nothing is left, and what others gave this node is on its disk, it says so in the map.
// Clients' commands wait until all members have.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/log_limiter.h"
#include "server/storage/saving.h"

namespace quoris::member {
class Member;
class Replication;
}  // namespace quoris::member

namespace quoris::server {

class Runtime;
class Storage;

class KeyMerge {
 public:
  KeyMerge(Runtime& runtime, Storage& storage, member::Member& cluster,
           member::Replication& replication)
      : runtime_(runtime), storage_(storage), cluster_(cluster), replication_(replication) {}

  // In each turn of a merge, before requests are executed.
  void go_on();

  // Behind the end of a turn: what the turn has written is to be safe soon.
  void end_turn();

  // Answers have come, and the next slice can go.
  [[nodiscard]] bool has_events() const { return !has_ended_ && open_ == 0 && !taken_.empty(); }

  // All have handed over.
  void end();

 private:
  void begin();
  void remove_taken();
  void send_slice();
  void declare();
  [[nodiscard]] bool is_safe();
  void save(Saving::Waiter done);
  void log_progress();

  Runtime& runtime_;
  Storage& storage_;
  member::Member& cluster_;
  member::Replication& replication_;
  bool has_begun_ = false;
  bool has_ended_ = false;
  uint64_t began_ns_ = 0;
  uint64_t keys_ = 0;                            // at the beginning
  size_t open_ = 0;                              // offers without an answer
  std::vector<std::vector<std::string>> taken_;  // the keys of each offer that was taken
  bool is_saving_ = false;
  bool is_saved_ = false;
  uint64_t save_at_ns_ = 0;  // not before, as the last one failed
  uint64_t save_pause_ns_ = 0;
  bool is_declaring_ = false;
  uint64_t logged_ns_ = 0;
  LogLimiter awaited_;
};

}  // namespace quoris::server
