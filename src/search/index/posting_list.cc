#include "search/index/posting_list.h"

#include <utility>

#include "base/assert.h"
#include "search/index/posting_format.h"

namespace quoris::search {
namespace {

// Larger: less memory for the 24 bytes of each block. Smaller: faster seeks and changes.
constexpr size_t kPostingBlockBytes = 160;

DocId last_doc_in_block(const CompactBytes& block) {
  PostingReader reader(block.view());
  while (reader.next()) {
  }
  return reader.doc();
}

// Replaces all from `offset` up to the reader's payload by a header that counts from `previous`.
void rebase_posting(CompactBytes& block, size_t offset, const PostingReader& reader, DocId previous,
                    size_t& memory) {
  const size_t size = reader.payload().size();
  const size_t end = block.size() - reader.bytes_left() - size;
  block.replace(offset, end - offset, posting_header(reader.doc() - previous, size), memory);
}

// Returns the id before the erased one in the block.
DocId erase_posting(CompactBytes& block, DocId doc, size_t& memory) {
  PostingReader reader(block.view());
  DocId previous = kNoDoc;
  size_t offset = 0;
  while (reader.next() && reader.doc() < doc) {
    previous = reader.doc();
    offset = block.size() - reader.bytes_left();
  }
  QUORIS_ASSERT(reader.doc() == doc);
  if (reader.next()) {
    rebase_posting(block, offset, reader, previous, memory);
  } else {
    block.replace(offset, block.size() - offset, "", memory);
  }
  return previous;
}

}  // namespace

PostingList::BlockView PostingList::block_for(DocId doc) const {
  if (sealed_ != nullptr) {
    if (const ListPosition at = find_sealed(doc); !sealed_->is_end(at)) {
      return {.bytes = (*sealed_)[at].bytes.view(), .last = (*sealed_)[at].last};
    }
  }
  return {.bytes = open_.view()};
}

void PostingList::append(DocId doc, std::string_view payload, size_t& memory) {
  const DocId last = last_doc_in_block(open_);
  QUORIS_ASSERT(doc > last);
  std::string header = posting_header(doc - last, payload.size());
  if (last != kNoDoc && open_.size() + header.size() + payload.size() > kPostingBlockBytes) {
    memory -= sealed_memory();
    if (sealed_ == nullptr) sealed_ = std::make_unique<SortedList<Block>>();
    sealed_->insert(sealed_->end(), {.last = last, .bytes = std::exchange(open_, {})});
    memory += sealed_memory();
    header = posting_header(doc, payload.size());
  }
  open_.append(header.append(payload), memory);
}

void PostingList::erase(DocId doc, size_t& memory) {
  if (sealed_ == nullptr || doc > (*sealed_)[sealed_->last()].last) {
    erase_posting(open_, doc, memory);
    return;
  }
  const ListPosition at = find_sealed(doc);
  Block& block = (*sealed_)[at];
  const DocId previous = erase_posting(block.bytes, doc, memory);
  if (block.last == doc) block.last = previous;
  if (block.bytes.size() == 0) return drop_sealed(at, memory);
  if (block.bytes.size() > kPostingBlockBytes / 4) return;

  // A small block joins its successor.
  const ListPosition after = sealed_->next(at);
  CompactBytes& successor = sealed_->is_end(after) ? open_ : (*sealed_)[after].bytes;
  if (successor.size() > kPostingBlockBytes) return;
  PostingReader first(successor.view());
  if (first.next()) rebase_posting(successor, 0, first, block.last, memory);
  successor.replace(0, 0, block.bytes.view(), memory);
  drop_sealed(at, memory);
}

bool PostingList::release(Work& work, size_t& memory) {
  constexpr size_t kStepsPerBlock = 8;
  while (sealed_ != nullptr) {
    if (work.is_spent()) return false;
    drop_sealed(sealed_->last(), memory);
    work.spend(kStepsPerBlock);
  }
  open_.clear(memory);
  return true;
}

ListPosition PostingList::find_sealed(DocId doc) const {
  return sealed_->lower_bound([doc](const Block& block) { return block.last < doc; });
}

size_t PostingList::sealed_memory() const {
  if (sealed_ == nullptr) return 0;
  return footprint::of_bytes(sizeof(SortedList<Block>)) + sealed_->memory();
}

void PostingList::drop_sealed(ListPosition at, size_t& memory) {
  (*sealed_)[at].bytes.clear(memory);
  memory -= sealed_memory();
  sealed_->erase(at);
  if (sealed_->empty()) sealed_.reset();
  memory += sealed_memory();
}

}  // namespace quoris::search
