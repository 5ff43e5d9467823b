// Invalidations: carries invalidations between nodes for client-side caching (CLIENT TRACKING).
//
// A node with tracking clients subscribes at all other nodes. Once per event loop turn, each of
// them sends it the keys that it has changed as primary. These travel in the same ordered stream as
// the answers to reads, in order, so none is lost while both processes live. A node that may have
// missed some invalidates all keys: when a partition gets another primary, or the link to a primary
// is lost.
//
// Limit: if a turn changes more than kBytesMax of keys, or a subscriber is unreachable or far
// behind, the subscriber is later told to invalidate all keys.
// docs/internals/notifications.md, "Client-side caching".
#pragma once

#include <map>
#include <set>
#include <span>

#include "base/table_sizes.h"
#include "cluster/data/context.h"
#include "store/mutation.h"

namespace quoris::data {

class Invalidations {
 public:
  // The most bytes of changed keys that are sent per event loop turn. Beyond this limit subscribers
  // invalidate all keys. A higher limit makes that rarer, but gives them more keys per turn.
  static constexpr size_t kBytesMax = size_t{4} << 20;

  explicit Invalidations(Context& context) : context_(context) {}

  // --- clients of this node ---------------------------------------------------------------------
  // Sets whether this node has tracking clients.
  void subscribe(bool is_on) { is_subscribed_ = is_on; }

  // Subscribes or unsubscribes at `node` if the subscription has changed. Called before requests.
  void tell(NodeNumber node);

  // Invalidates all keys, because changes may have been missed.
  void lose_track();

  // These return true if the node, or every member, is known to send invalidations.
  [[nodiscard]] bool is_notified_by(NodeNumber node) const;
  [[nodiscard]] bool is_notified_by_all() const;

  // --- clients of other nodes --------------------------------------------------------------------
  void on_subscription(NodeNumber from, const InvalidationSubscription& message);

  // Collects the keys that this node has changed in a partition that it leads.
  void note(std::span<const store::Mutation> batch);

  // Sends the collected keys to the subscribers.
  void end_turn();

  // Forgets the subscriptions of a node whose process has exited, or that has left the cluster.
  void on_restart(NodeNumber node);

  void report_tables(TableSizes& tables) const {
    tables.add("invalidation_subscribers", subscribers_.size());
  }

 private:
  void note_all();

  Context& context_;
  bool is_subscribed_ = false;
  std::set<NodeNumber> told_;  // nodes whose invalidations this node has subscribed to
  // The value is true if the subscriber has missed changes.
  std::map<NodeNumber, bool> subscribers_;
  ChangedKeys changed_;  // the keys changed in this turn
  size_t bytes_ = 0;     // the size of `changed_`
};

}  // namespace quoris::data
