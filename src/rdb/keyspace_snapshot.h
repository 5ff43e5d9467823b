// KeyspaceSnapshot: the keys of one keyspace as they were at one moment, encoded for a dump.rdb.
//
// It is a copy-on-write scan, so beginning one costs nothing. A key that is about to change before
// the scan has reached it is encoded at once, and the scan skips it later. Each key appears once.
// REQUIRES: the owner passes on the calls of a store::ChangeObserver for this keyspace.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "store/store.h"

namespace quoris::rdb {

class KeyspaceSnapshot {
 public:
  // Keys that have expired at `now_ms` are left out.
  KeyspaceSnapshot(store::Store& store, DbIndex db, int64_t now_ms)
      : store_(store), db_(db), now_ms_(now_ms) {}

  void before_change(const store::HashedKey& key);
  // Encodes all remaining keys. It stops once memory() exceeds the limit, and the snapshot must
  // then be dropped.
  void before_replace(size_t memory_max = SIZE_MAX);

  // Returns some whole keys for FileWriter::add_encoded(), possibly none. It scans at most
  // `scan_max` entries, and stops early at a full page.
  [[nodiscard]] std::string take_page(size_t scan_max);

  [[nodiscard]] bool is_done() const { return is_scanned_ && pages_.empty(); }

  [[nodiscard]] size_t memory() const { return memory_; }

 private:
  [[nodiscard]] bool is_pending(const store::HashedKey& key) const;
  void scan(size_t count);
  void encode(const store::Entry& entry);

  store::Store& store_;
  DbIndex db_;
  int64_t now_ms_;
  uint64_t cursor_ = 0;  // keys at lower positions have been scanned
  bool is_scanned_ = false;
  std::multimap<uint64_t, std::string> changed_;  // the keys that the scan must skip, by position
  std::deque<std::string> pages_;
  size_t memory_ = 0;
};

}  // namespace quoris::rdb
