// KeyObserver: learns which keys a command is about to use, and may put them in place first.
//
// A transaction across partitions runs in keyspaces that hold only the keys it has locked. Its
// observer finds out which other keys it needs.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/ids.h"
#include "store/keyspace.h"

namespace quoris::store {

class KeyObserver {
 public:
  virtual ~KeyObserver() = default;

  // Called before each lookup.
  virtual void on_key(DbIndex db, const HashedKey& key) = 0;
  // Called before a command lists the keys that match `pattern`.
  virtual void on_listing(DbIndex db, std::string_view pattern) = 0;
  // Called before a command counts keys. Returns the number of keys that the keyspace lacks.
  [[nodiscard]] virtual size_t on_count(DbIndex db) = 0;
  virtual void on_flush(DbIndex db) = 0;
};

}  // namespace quoris::store
