// Build: what is left to make an index agree with the keys of whole partitions.
//
// A sweep removes the documents whose keys are gone, and a scan puts each key. Both skip what
// agrees already. So the same code fills a new index, and follows SWAPDB or a dropped replica.
// Keys that change meanwhile are marked as usual.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "search/engine/indexed_keys.h"
#include "search/index/index.h"

namespace quoris::search {

class Build {
 public:
  using Position = std::pair<size_t, uint64_t>;  // a partition, and a cursor in it

  // Starts the partition over if it was added before.
  void add(size_t partition, const Index& index, const IndexedKeys& keys);
  // Also puts the queued keys.
  void sweep(Index& index, const IndexedKeys& keys, Work& work);

  // Returns nothing if a sweep comes first, or all keys are scanned.
  [[nodiscard]] std::optional<Position> next_scan() const;
  // Records that the keys from next_scan() to this cursor were scanned. 0 is the partition's end.
  void advance(uint64_t cursor);

  // Puts a scanned key later, in a row with others. Returns true if it has put such a row.
  bool enqueue(std::string_view key, Index& index, const IndexedKeys& keys, Work& work);

  [[nodiscard]] bool is_done() const {
    return cursors_.empty() && sweeping_.empty() && unswept_.empty() && queued_.empty();
  }

  [[nodiscard]] bool is_done_in(const Scope& scope, const IndexedKeys& keys) const;
  // From 0 to 1.
  [[nodiscard]] double progress(const IndexedKeys& keys) const;

 private:
  void put_queued(Index& index, const IndexedKeys& keys, Work& work);
  void sweep_next(Index& index, const IndexedKeys& keys, Work& work);

  std::map<size_t, uint64_t> cursors_;  // of the partitions to scan
  std::set<size_t> sweeping_;           // the partitions of the current pass over all documents
  std::set<size_t> unswept_;            // and those of the next pass
  std::vector<std::string> queued_;
  DocId next_swept_ = kNoDoc;
  DocId last_swept_ = kNoDoc;
};

}  // namespace quoris::search
