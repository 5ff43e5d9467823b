#include "search/index/posting_cursor.h"

namespace quoris::search {

PostingCursor::PostingCursor(const TermDictionary& dictionary, TermSpace space,
                             std::string_view text)
    : dictionary_(&dictionary),
      changes_(dictionary.changes()),
      term_(dictionary.find(space, text)),
      space_(space),
      text_(text) {}

size_t PostingCursor::documents() const {
  const bool is_current = changes_ == dictionary_->changes();
  const IndexedTerm* term = is_current ? term_ : dictionary_->find(space_, text_);
  return term == nullptr ? 0 : term->documents;
}

void PostingCursor::open_block(DocId target, Work& work) {
  constexpr size_t kStepsToFindTerm = 30;
  constexpr size_t kStepsToFindBlock = 8;
  if (changes_ != dictionary_->changes()) {
    changes_ = dictionary_->changes();
    term_ = dictionary_->find(space_, text_);
    work.spend(kStepsToFindTerm);
  }
  const auto block =
      term_ == nullptr ? PostingList::BlockView() : term_->postings.block_for(target);
  reader_ = PostingReader(block.bytes);
  block_last_ = block.last;
  work.spend(kStepsToFindBlock);
}

}  // namespace quoris::search
