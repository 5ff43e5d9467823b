// RecentChanges: tells whether a key has changed on this node since a recent moment, its *mark*.
//
// Unlike a comparison of versions, this needs no lookup, and notices a key that was created and
// deleted again. The table has a fixed size, so it may report a change that never happened. It
// never misses one. While no read watches, there is no table, and a batch costs one branch. Pure.
// docs/internals/reads.md, "Snapshot reads".
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace quoris::store {
struct Mutation;
}

namespace quoris::data {

class RecentChanges {
 public:
  // Records changes from now on, until no read has called this for some seconds.
  void watch();

  [[nodiscard]] bool is_watching() const { return !buckets_.empty(); }

  [[nodiscard]] uint64_t mark() const { return last_; }

  // Returns true if all keys count as changed since the mark.
  [[nodiscard]] bool is_outdated(uint64_t mark) const { return !is_watching() || mark < all_; }

  // A key's name counts for all databases.
  [[nodiscard]] bool has_changed(std::span<const std::string_view> keys, uint64_t mark) const;

  // Must be called for every batch on this node.
  void on_batch(std::span<const store::Mutation> batch);

  // Called when a replica may have missed changes: in a new epoch, and after a resync.
  void note_all_changed() { all_ = ++last_; }

  void on_second();

 private:
  struct Bucket {
    uint64_t hash = 0;  // of the key that has changed last
    uint64_t changed = 0;
    uint64_t others_changed = 0;
  };

  std::vector<Bucket> buckets_;
  uint64_t last_ = 0;
  uint64_t all_ = 0;
  unsigned idle_seconds_ = 0;
};

}  // namespace quoris::data
