// PostingList: the documents of one term in id order, compressed in short blocks.
//
// A seek skips whole blocks, and a removal rewrites one. A rare term's list allocates nothing.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "search/doc_id.h"
#include "search/index/compact_bytes.h"
#include "search/index/sorted_list.h"
#include "search/work.h"

namespace quoris::search {

class PostingList {
 public:
  struct BlockView {
    std::string_view bytes{};
    DocId last = kEndOfDocs;  // the last id in the block; kEndOfDocs for the open block
  };

  // Returns the block that holds the first posting at or after `doc`, if there is such a posting.
  [[nodiscard]] BlockView block_for(DocId doc) const;

  // These keep `memory` up to date. REQUIRES: `doc` is above all ids in the list.
  void append(DocId doc, std::string_view payload, size_t& memory);
  // REQUIRES: `doc` is in the list.
  void erase(DocId doc, size_t& memory);
  // Returns true once the list is empty.
  bool release(Work& work, size_t& memory);

 private:
  struct Block {
    DocId last = kNoDoc;
    CompactBytes bytes{};
  };

  [[nodiscard]] ListPosition find_sealed(DocId doc) const;
  [[nodiscard]] size_t sealed_memory() const;
  void drop_sealed(ListPosition at, size_t& memory);

  std::unique_ptr<SortedList<Block>> sealed_;  // null if there are none; no block is empty
  CompactBytes open_;
};

}  // namespace quoris::search
