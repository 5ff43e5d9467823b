// KeyCount: counts the keys that an index will have once it is built, in slices.
//
// Libraries number new keys from FT.INFO's count, so a low one would overwrite documents. The count
// includes the keys that the build will reject.
#pragma once

#include <cstddef>
#include <cstdint>

#include "search/query/scope.h"
#include "search/work.h"

namespace quoris::search {

class IndexedKeys;
struct Schema;

class KeyCount {
 public:
  // Returns true when the count is complete.
  bool run(const IndexedKeys& keys, const Schema& schema, const Scope& scope, Work& work);

  [[nodiscard]] uint64_t value() const { return count_; }

 private:
  size_t partitions_ = 0;
  size_t partition_ = 0;
  uint64_t cursor_ = 0;
  uint64_t count_ = 0;
};

}  // namespace quoris::search
