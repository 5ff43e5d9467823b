// PostingCursor: finds the documents of one term, which need not exist.
//
// It stays valid while the index changes: each seek answers for the index as it is then.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "search/doc_id.h"
#include "search/index/posting_format.h"
#include "search/index/term_dictionary.h"
#include "search/work.h"

namespace quoris::search {

class PostingCursor {
 public:
  PostingCursor(const TermDictionary& dictionary, TermSpace space, std::string_view text);

  // Returns the first document at or after `target`, or kEndOfDocs. Ascending targets are fastest.
  // REQUIRES: target > kNoDoc.
  DocId seek(DocId target, Work& work) {
    if (changes_ != dictionary_->changes() || target < target_ || target > block_last_) {
      open_block(target, work);
    }
    target_ = target;
    size_t decoded = 0;
    while (reader_.doc() < target && reader_.next()) ++decoded;
    work.spend(1 + decoded / 4);
    return reader_.doc() < target ? kEndOfDocs : reader_.doc();
  }

  // Returns where the last seek's document has the word or stem. A tag has no occurrences.
  // REQUIRES: that seek found a document, and the index has not changed since.
  [[nodiscard]] Occurrences occurrences() const { return Occurrences(reader_.payload()); }

  // The exact number of the term's documents, in all fields and slots.
  [[nodiscard]] size_t documents() const;

 private:
  void open_block(DocId target, Work& work);

  const TermDictionary* dictionary_;
  uint64_t changes_;  // the dictionary's count for which term_ and reader_ are valid
  const IndexedTerm* term_;
  PostingReader reader_;
  DocId target_ = kNoDoc;
  DocId block_last_ = kNoDoc;
  TermSpace space_;
  std::string text_;
};

}  // namespace quoris::search
