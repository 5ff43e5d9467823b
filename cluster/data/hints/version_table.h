// VersionTable: a version for each key hash, in one flat array.
//
// Tombstones are purged, merged and logged all at once, so a pass over the table has to be quick.
// Linear probing from the hash's top bits also keeps the entries nearly sorted. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "cluster/data/transport/messages.h"

namespace quoris::data {

class VersionTable {
 public:
  // Raises the hash's version to `version`. Returns true if the hash is new. Ignores version 0.
  bool raise(uint64_t hash, uint64_t version);

  // Returns 0 for an unknown hash.
  [[nodiscard]] uint64_t find(uint64_t hash) const;

  // Removes the entries up to `version`, and returns their number.
  size_t drop_until(uint64_t version);

  // Must precede insertions in the order of the hashes, which would cluster in a growing table.
  void reserve(size_t count);

  // Returns the entries, ordered by hash.
  [[nodiscard]] std::vector<KeyVersion> sorted() const;

  // REQUIRES: size() > 0.
  [[nodiscard]] uint64_t median_version() const;

  [[nodiscard]] size_t size() const { return size_; }

 private:
  [[nodiscard]] size_t index_of(uint64_t hash) const;
  // Makes room for `count` entries, and keeps those that are newer than `version`.
  void rebuild(size_t count, uint64_t version);

  std::vector<KeyVersion> slots_;  // version 0 marks a free slot
  size_t size_ = 0;
};

}  // namespace quoris::data
