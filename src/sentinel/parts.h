// SentinelParts: the parts of a node that the module `sentinel` uses.
#pragma once

#include "view/node_view.h"

namespace quoris::server {

class Followers;
class JournalClient;
class Replicaof;
struct Sentinel;

// What this module asks of the modules above it. Node implements it.
class SentinelOwner {
 public:
  virtual ~SentinelOwner() = default;

  // Returns true if one of the node's conditions keeps it from serving clients.
  [[nodiscard]] virtual bool is_unavailable() = 0;
};

struct SentinelParts : NodeView {
  SentinelOwner& sentinel_owner;
  JournalClient& journal;
  Replicaof& replicaof;
  Followers* followers = nullptr;  // never null once the node is built
  Sentinel* sentinel = nullptr;    // null on a standalone node
};

}  // namespace quoris::server
