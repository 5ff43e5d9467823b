// RemovalLog: the ids that an index has removed since a paused query last looked.
#pragma once

#include <cstddef>
#include <vector>

#include "search/doc_id.h"

namespace quoris::search {

struct RemovalLog {
  static constexpr size_t kDocsMax = 65'536;

  void add(DocId doc) {
    has_overflowed = has_overflowed || docs.size() == kDocsMax;
    if (!has_overflowed) docs.push_back(doc);
  }

  std::vector<DocId> docs{};
  bool has_overflowed = false;
};

}  // namespace quoris::search
