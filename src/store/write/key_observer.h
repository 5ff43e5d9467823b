// KeyObserver: learns which keys a command is about to use, and may put them in place first.
//
// A transaction across partitions runs in keyspaces that hold only the keys it has locked. Its
// observer finds out which other keys it needs.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "store/keyspace/keyspace.h"
#include "store/mutation.h"

namespace quoris::store {

// Says how the running command uses its keys.
class KeyUse {
 public:
  virtual ~KeyUse() = default;

  // Returns false if the key's type, version and expiry are enough.
  [[nodiscard]] virtual bool needs_value(std::string_view key) = 0;
};

class KeyObserver {
 public:
  virtual ~KeyObserver() = default;

  // Called before each lookup.
  virtual void on_key(DbIndex db, const HashedKey& key) = 0;
  // Like on_key(), but the value is not read now.
  virtual void on_key_name(DbIndex db, const HashedKey& key) = 0;
  // Called before a command lists the keys that match `pattern`.
  virtual void on_listing(DbIndex db, std::string_view pattern) = 0;
  // Called before a command counts keys. Returns the number of keys that the keyspace lacks.
  [[nodiscard]] virtual size_t on_count(DbIndex db) = 0;
  virtual void on_flush(DbIndex db) = 0;
  // Called before a command uses what all keys share, such as the definitions of indexes.
  virtual void on_all_keys() = 0;
  // Returns one answer from each node, about its keys as they were before changes(). Returns none
  // if the nodes have yet to be asked. The command's reply is then discarded, and it runs again at
  // the same time.
  [[nodiscard]] virtual std::span<const std::string> on_query(std::string query) = 0;
  // Returns the writes that are not committed yet, in order. The span is valid until the next one.
  [[nodiscard]] virtual std::span<const Mutation> changes() const = 0;

  // Returns the previous KeyUse. Without one, every lookup needs the value.
  virtual KeyUse* set_use(KeyUse* use) = 0;
  // Returns true if the running request has met unknown keys in several runs already.
  [[nodiscard]] virtual bool is_searching() const = 0;
  // Returns the first key since the last call that appeared absent because it was not fetched.
  [[nodiscard]] virtual std::optional<std::string> take_unknown_key() = 0;
};

}  // namespace quoris::store
