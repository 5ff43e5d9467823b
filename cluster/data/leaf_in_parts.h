// LeafInParts: a leaf in which another copy lacks large values, on its way there in several
// messages, so that neither side works on one of them for long.
//
// The other copy takes no changes of a leaf before all of it has come. So what is changed here
// meanwhile in a value that has begun to go out goes along (store/value_parts.h).
#pragma once

#include <cstddef>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "cluster/data/replica_store.h"
#include "cluster/data/whole_writes.h"
#include "store/value_parts.h"

namespace quoris::data {

class LeafInParts {
 public:
  struct Sizes {
    size_t bytes = 0;  // of a message, about
    size_t value = 0;  // a longer one comes in parts
  };

  // `there`: the keys that the other copy has in this leaf.
  LeafInParts(ReplicaStore& replica_store, PartitionIndex partition, unsigned bits,
              const KeysOfLeaf& there)
      : replica_store_(replica_store),
        partition_(partition),
        bits_(bits),
        there_(there),
        writes_(batch_) {}

  LeafInParts(const LeafInParts&) = delete;
  LeafInParts& operator=(const LeafInParts&) = delete;

  // A change of the partition was made here.
  void on_change(std::span<const store::Mutation> batch);

  // Fills `removed` and `batch` of the next message. True: with that all of the leaf has come.
  [[nodiscard]] bool fill(const Sizes& sizes, LeafValues& values);

  // Keys that went out, when the leaf is through.
  [[nodiscard]] size_t keys() const { return keys_; }

  // Elements of collections in the last message.
  [[nodiscard]] size_t elements() const { return elements_; }

  // Bytes that wait for the next message.
  [[nodiscard]] size_t pending() const;

 private:
  [[nodiscard]] store::ValueParts& parts_of(const store::Entry& entry);

  ReplicaStore& replica_store_;
  PartitionIndex partition_;
  unsigned bits_;
  KeysOfLeaf there_;
  std::set<uint64_t> removed_;  // of the other copy's keys, as they were told
  std::vector<store::ValueParts> values_;
  std::string batch_;  // of the next message
  EncodedWrites writes_;
  size_t keys_ = 0;
  size_t elements_ = 0;
};

}  // namespace quoris::data
