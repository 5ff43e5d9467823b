// News: what the nodes of a cluster tell each other in passing: messages of channels, that a key
// was filled for which somebody waits, and what they have of a key.
//
// Each is sent once, to whoever can be reached, and may be lost with a link: as Redis promises of
// PUBLISH.
#pragma once

#include <string_view>

#include "cluster/member/replication.h"
#include "server/exec/pubsub.h"

namespace quoris::server {

class Node;

class News {
 public:
  News(Node& node, member::Replication& replication) : node_(node), replication_(replication) {}

  // A message for subscribers of all other nodes.
  void tell_message(PubSub::Kind kind, std::string_view channel, std::string_view message);

  // The key was filled, says its primary. `node` may be this one.
  void tell_filled(NodeNumber node, std::string_view key);

  // Takes what has come since the last turn. REQUIRES: no command runs.
  void receive();

 private:
  Node& node_;
  member::Replication& replication_;
};

}  // namespace quoris::server
