// KeyspaceWatcher: learns which keys of a Keyspace change, whether by a command, replication,
// recovery or undo. Implemented by: the search engine.
//
// Calls come in the middle of a change, so a watcher must not read the keyspace then.
#pragma once

#include <string_view>

namespace quoris::store {

class KeyspaceWatcher {
 public:
  virtual ~KeyspaceWatcher() = default;

  // The key is being created, changed or removed. One change may cause several calls.
  virtual void key_changed(std::string_view key) = 0;

  // Any key may differ: the keyspace was cleared, or its content was moved in or out as a whole.
  // A split is not reported, because it changes no key.
  virtual void keyspace_replaced() = 0;
};

}  // namespace quoris::store
