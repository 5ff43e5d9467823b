// KeyMerge: sends this node's standalone keys to their primaries while the map says that a merge is
// in progress (topology/merge.h).
//
// The keys are in a separate database (cluster/member/standalone_keys.h) and are sent in slices. A
// key is deleted here only once it is durable at its destination, so a crash loses nothing. When no
// key is left, and the keys received from other nodes are on disk, the node records that in the
// map. Data commands are answered with -LOADING until all members have done so.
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

  // Advances the merge. Called in each turn of a merge, before requests are executed.
  void go_on();

  // Requests an fsync of what the turn has written. Called after the end of a turn.
  void end_turn();

  // Returns true if all replies have arrived and the next slice can be sent.
  [[nodiscard]] bool has_events() const { return !has_ended_ && open_ == 0 && !taken_.empty(); }

  // Called when all members have handed over their keys.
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
  uint64_t keys_ = 0;                            // the key count when the merge began
  size_t open_ = 0;                              // requests without a reply
  std::vector<std::vector<std::string>> taken_;  // the keys of each accepted request
  bool is_saving_ = false;
  bool is_saved_ = false;
  uint64_t save_at_ns_ = 0;  // the earliest retry of a failed snapshot
  uint64_t save_pause_ns_ = 0;
  bool is_declaring_ = false;
  uint64_t logged_ns_ = 0;
  LogLimiter awaited_;
};

}  // namespace quoris::server
