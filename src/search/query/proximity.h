// Proximity: decides whether a document has an intersection's words close enough, and in order.
//
// The words must lie in one field. Children without positions, such as tags, are ignored.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/result.h"
#include "search/query/sources.h"

namespace quoris::search::matching {

class Proximity {
 public:
  explicit Proximity(Sources& sources) : sources_(sources) {}

  // REQUIRES: all children have matched the document, which has this offset in the window.
  [[nodiscard]] Result<bool> test(const Node& node, DocId doc, size_t offset, Work& work);

  [[nodiscard]] size_t memory() const { return positions_.capacity() * sizeof(Occurrence); }

 private:
  // One child's part of positions_.
  struct Run {
    size_t at = 0;
    size_t end = 0;
  };

  void gather(NodeIndex index, DocId doc, size_t offset, Work& work);
  [[nodiscard]] bool has_ordered_match(const Node& node);
  [[nodiscard]] bool has_unordered_match(int64_t slop);
  [[nodiscard]] bool is_close(Occurrence first, Occurrence last, int64_t slop) const;

  Sources& sources_;
  std::vector<Occurrence> positions_;
  std::vector<Run> runs_;
};

}  // namespace quoris::search::matching
