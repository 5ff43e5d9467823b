// Scope: the documents of an index that one part of a query may see.
// Statistics: the counts behind scores. Those of disjoint scopes add up to those of their union.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quoris::search {

struct Scope {
  // One flag per slot. Leave it empty if all documents of the index are visible, which is faster.
  std::vector<bool> slots{};
  std::set<std::string, std::less<>> excluded_keys{};
  // Unix time. Documents that have expired by then are hidden; 0 hides none.
  int64_t now_ms = 0;
};

struct Statistics {
  uint64_t documents = 0;
  // The sum of their weighted lengths. It is an integer, so the order of additions doesn't matter.
  uint64_t length = 0;
  // The number of documents for each scored term or tag of the query.
  std::map<std::string, uint64_t, std::less<>> terms{};

  void add(const Statistics& other);
  bool operator==(const Statistics&) const = default;
};

[[nodiscard]] std::string encode_statistics(const Statistics& statistics);
[[nodiscard]] Result<Statistics> decode_statistics(std::string_view bytes);

}  // namespace quoris::search
