#include "search/index/term_dictionary.h"

#include <utility>

namespace quoris::search {
namespace {

uint64_t term_order_prefix(TermSpace space, std::string_view text) {
  auto prefix = static_cast<uint64_t>(space);
  for (size_t i = 0; i < sizeof prefix - sizeof space; ++i) {
    prefix = prefix << 8 | (i < text.size() ? static_cast<uint8_t>(text[i]) : 0U);
  }
  return prefix;
}

size_t indexed_term_memory(std::string_view text) {
  return footprint::of_bytes(sizeof(IndexedTerm) + sizeof(TermSpace) + text.size());
}

}  // namespace

size_t TermDictionary::term_bytes(std::string_view text) {
  return indexed_term_memory(text) + 2 * sizeof(Item);
}

const IndexedTerm* TermDictionary::find(TermSpace space, std::string_view text) const {
  const ListPosition at = lower_bound(space, text);
  return holds(at, space, text) ? ordered_[at].term : nullptr;
}

IndexedTerm& TermDictionary::intern(TermSpace space, std::string_view text) {
  const ListPosition at = lower_bound(space, text);
  if (holds(at, space, text)) return *ordered_[at].term;
  auto& term = by_id_[next_id_];
  term = footprint::make_with_tail<IndexedTerm>(sizeof space + text.size());
  term->id = next_id_++;
  term->text_size = static_cast<uint32_t>(text.size());
  char* tail = reinterpret_cast<char*>(term.get() + 1);
  std::memcpy(tail, &space, sizeof space);
  text.copy(tail + sizeof space, text.size());
  ordered_.insert(at, {.prefix = term_order_prefix(space, text), .term = term.get()});
  memory_ += indexed_term_memory(text);
  return *term;
}

void TermDictionary::add_posting(IndexedTerm& term, DocId doc, std::string_view payload) {
  term.postings.append(doc, payload, memory_);
  ++term.documents;
  ++posting_count_;
  ++changes_;
}

void TermDictionary::remove_posting(uint64_t term_id, DocId doc) {
  IndexedTerm& term = *by_id_.at(term_id);
  term.postings.erase(doc, memory_);
  --posting_count_;
  ++changes_;
  if (--term.documents > 0) return;
  ordered_.erase(lower_bound(term.space(), term.text()));
  free_term(term);
}

bool TermDictionary::release(Work& work) {
  constexpr size_t kStepsPerTerm = 16;
  ++changes_;
  while (!ordered_.empty() && !work.is_spent()) work.spend(ordered_.drop_leaf());
  while (!by_id_.empty() && !work.is_spent()) {
    IndexedTerm& term = *by_id_.at(by_id_.last());
    if (term.postings.release(work, memory_)) free_term(term);
    work.spend(kStepsPerTerm);
  }
  return by_id_.empty();
}

ListPosition TermDictionary::lower_bound(TermSpace space, std::string_view text) const {
  const uint64_t prefix = term_order_prefix(space, text);
  return ordered_.lower_bound([&](const Item& item) {
    return item.prefix != prefix ? item.prefix < prefix : item.term->text() < text;
  });
}

bool TermDictionary::holds(ListPosition at, TermSpace space, std::string_view text) const {
  return !ordered_.is_end(at) && ordered_[at].term->space() == space &&
         ordered_[at].term->text() == text;
}

void TermDictionary::free_term(const IndexedTerm& term) {
  memory_ -= indexed_term_memory(term.text());
  by_id_.erase(term.id);
}

}  // namespace quoris::search
