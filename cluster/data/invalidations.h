// Invalidations: what nodes tell each other for clients that keep values (CLIENT TRACKING).
//
// A node with such clients says so to all others. From then on each of them tells it, once a turn,
// which keys it has changed as their primary. That goes the way of the answers to reads, in order
// with them, so none is lost while both processes live. Whoever can't be sure that it has heard of
// all changes takes all keys for changed: when a partition gets another primary, and when the link
// to one is gone.
//
// Limit: of more keys in a turn than kBytesMax takes, and of all while a follower can't be reached
// or is far behind, it hears later that any key may have changed.
// docs/protocol.md, "Values that clients keep".
#pragma once

#include <map>
#include <set>
#include <span>

#include "cluster/data/context.h"
#include "store/mutation.h"

namespace quoris::data {

class Invalidations {
 public:
  // Less: clients drop all that they keep where many keys change at once. More: a follower takes
  // more of them in one turn.
  static constexpr size_t kBytesMax = size_t{4} << 20;

  explicit Invalidations(Context& context) : context_(context) {}

  // --- clients of this node ---------------------------------------------------------------------
  // Some of them keep values, or none does any more.
  void subscribe(bool is_on) { is_subscribed_ = is_on; }

  // The other node learns that, if it knows otherwise. In front of each request that goes there.
  void tell(NodeNumber node);

  // Changes may have been missed.
  void lose_track();

  // The node tells what it changes. False: not all do, or it isn't known yet.
  [[nodiscard]] bool is_notified_by(NodeNumber node) const;
  [[nodiscard]] bool is_notified_by_all() const;

  // --- clients of others ------------------------------------------------------------------------
  void on_subscription(NodeNumber from, const InvalidationSubscription& message);

  // This node has changed keys of a partition that it leads.
  void note(std::span<const store::Mutation> batch);

  // Sends what was noted.
  void end_turn();

  // The node's process has ended, or it is no member any more.
  void on_restart(NodeNumber node);

 private:
  void note_all();

  Context& context_;
  bool is_subscribed_ = false;
  std::set<NodeNumber> told_;               // they know that this node follows
  std::map<NodeNumber, bool> subscribers_;  // true: it has missed some changes
  ChangedKeys changed_;                     // in this turn
  size_t bytes_ = 0;                        // of the keys
};

}  // namespace quoris::data
