// ChangeObserver: sees keys just before they change, so that an export can save their old values.
//
// Every Writer calls it, and so does store::apply. A rollback restores only what was announced, so
// it announces nothing but the items that it inserts into a list or erases from one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "base/ids.h"
#include "store/keyspace/keyspace.h"

namespace quoris::store {

// The part of a value that is about to change. Only the changes of lists are certain to happen.
struct ValueChange {
  enum class Kind : uint8_t {
    whole,        // any part, and the key may be gone afterwards
    none,         // the present content stays: a new expiry, or bytes appended to a string
    bytes,        // `count` bytes of a string, from `offset` on
    members,      // every `stride`-th of `names`, in a hash, set or sorted set
    list_insert,  // `count` items arrive at the index `offset`
    list_erase,   // `count` items go, from the index `offset` on
    list_set,     // the item at the index `offset`
    list_remove,  // up to `count` items go that equal `data`; from the tail if `offset` is 1
    records,      // the run in `data` is applied
  };

  Kind kind = Kind::whole;
  uint64_t offset = 0;
  uint64_t count = 0;
  std::string_view data = {};
  std::span<const std::string_view> names = {};
  size_t stride = 1;

  [[nodiscard]] static ValueChange of_members(std::span<const std::string_view> members,
                                              size_t every = 1) {
    return {.kind = Kind::members, .names = members, .stride = every};
  }
};

class ChangeObserver {
 public:
  virtual ~ChangeObserver() = default;

  // Called before the key is created or changed. The observer must not change any key.
  virtual void before_change(DbIndex db, const HashedKey& key, const ValueChange& change) = 0;
  // Called before the database is flushed or swapped.
  virtual void before_replace(DbIndex db) = 0;
  // Called instead of before_change() if the entry is about to be freed. Returns true if the
  // observer has taken the entry with Keyspace::detach(), which spares it a copy.
  [[nodiscard]] virtual bool before_discard(DbIndex db, const HashedKey& key, Entry& entry) = 0;
};

}  // namespace quoris::store
