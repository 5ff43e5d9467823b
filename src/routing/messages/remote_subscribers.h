// RemoteSubscribers: how many subscribers each channel and pattern has on the other nodes, so that
// PUBSUB and the reply of PUBLISH cover the cluster, and MessageFilter can skip nodes.
//
// An entry's key is one byte for the PubSub::Kind, then the name. Its value is the count.
// One further entry stands for all names that are too long to share, and matches every channel.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "routing/shared_table.h"
#include "server/exec/pubsub.h"

namespace quoris::server {

class RemoteSubscribers final : public SharedTable {
 public:
  RemoteSubscribers(Runtime& runtime, NodeQueries& queries, const PubSub& local);

  // Called when the number of this node's subscribers of a name has changed.
  void note_local_change(PubSub::Kind kind, std::string_view name);

  [[nodiscard]] uint64_t subscribers(PubSub::Kind kind, std::string_view name) const;
  // Like subscribers(), but also counts the patterns that match a channel.
  [[nodiscard]] uint64_t receivers(PubSub::Kind kind, std::string_view channel) const;
  // Appends the names that have subscribers, once for each node. The views are valid until the
  // node's next turn.
  void add_names(PubSub::Kind kind, std::vector<std::string_view>& names) const;

  // Returns how many patterns have subscribers only on other nodes.
  [[nodiscard]] size_t remote_only_patterns() const { return remote_only_patterns_.size(); }

  // Returns true if the node's entries show a subscriber that may get the channel's messages.
  [[nodiscard]] bool matches(NodeNumber node, PubSub::Kind kind, std::string_view channel) const;

  [[nodiscard]] bool has_any(NodeNumber node) const { return nodes_.contains(node); }

  [[nodiscard]] size_t size() const;

 private:
  using Counts = std::map<std::string, uint64_t, std::less<>>;

  void list(std::string_view begin, const Visit& visit) const override;
  void apply(NodeNumber owner, const Entry& entry) override;
  void erase(NodeNumber owner, std::string_view begin, std::string_view end) override;

  // Updates `remote_only_patterns_` after a change of the entry with this key, on any node.
  void classify_pattern(std::string_view key);

  // Calls `use` with each name of this kind and its count on one node.
  template <class Use>
  void for_each(PubSub::Kind kind, const Use& use) const;

  const PubSub& local_;
  std::map<NodeNumber, Counts> nodes_;  // only nodes that have subscribers
  std::set<std::string, std::less<>> remote_only_patterns_;
};

}  // namespace quoris::server
