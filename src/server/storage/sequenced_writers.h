// SequencedWriters: which client has recently written a key in a transaction at this sequencer.
//
// The writes reach this node's replicas later, without their client. A collision only spares a
// client the cost of one key, so the table has a fixed size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/hash.h"
#include "search/engine.h"

namespace quoris::server {

class SequencedWriters {
 public:
  void add(std::string_view key, search::WriterId writer) {
    entries_.resize(kEntries);
    const uint64_t hash = hash_bytes(key, {});
    entries_[hash % kEntries] = {.hash = hash, .writer = writer, .second = second_};
  }

  [[nodiscard]] search::WriterId find(std::string_view key) const {
    if (entries_.empty()) return search::kNoWriter;
    const uint64_t hash = hash_bytes(key, {});
    const Entry& entry = entries_[hash % kEntries];
    return entry.hash == hash && second_ <= entry.second + 1 ? entry.writer : search::kNoWriter;
  }

  void on_second() { ++second_; }

 private:
  static constexpr size_t kEntries = 2048;

  struct Entry {
    uint64_t hash = 0;
    search::WriterId writer = search::kNoWriter;
    uint64_t second = 0;
  };

  std::vector<Entry> entries_;
  uint64_t second_ = 0;
};

}  // namespace quoris::server
