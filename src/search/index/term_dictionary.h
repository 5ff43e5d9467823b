// TermDictionary: all terms of an index in byte order, each with its postings.
//
// Invariant: between two changes of the index, each term has at least one document.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "search/index/id_map.h"
#include "search/index/posting_list.h"
#include "search/index/sorted_list.h"
#include "search/work.h"

namespace quoris::search {

// The kinds of terms. All TEXT fields share `words` and `stems`. INDEXEMPTY enters the term "".
enum class TermSpace : uint16_t { words, stems };

[[nodiscard]] constexpr TermSpace tag_space(size_t field) {
  return static_cast<TermSpace>(2 + 2 * field);
}

// Its only term is "", which lists the documents that lack a field with INDEXMISSING.
[[nodiscard]] constexpr TermSpace missing_space(size_t field) {
  return static_cast<TermSpace>(3 + 2 * field);
}

// The term's space and text follow it in the same allocation.
struct IndexedTerm {
  uint64_t id = 0;  // documents list their terms by id
  PostingList postings{};
  uint32_t documents = 0;
  uint32_t text_size = 0;

  [[nodiscard]] TermSpace space() const {
    TermSpace value{};
    std::memcpy(&value, reinterpret_cast<const char*>(this + 1), sizeof value);
    return value;
  }

  [[nodiscard]] std::string_view text() const {
    return {reinterpret_cast<const char*>(this + 1) + sizeof(TermSpace), text_size};
  }
};

class TermDictionary {
 public:
  // Returns about the bytes of a term that has one document.
  [[nodiscard]] static size_t term_bytes(std::string_view text);

  [[nodiscard]] const IndexedTerm* find(TermSpace space, std::string_view text) const;

  // REQUIRES: the term exists.
  [[nodiscard]] const IndexedTerm& at(uint64_t id) const { return *by_id_.at(id); }

  // Ids are never reused, so these two find the terms that were added since some moment.
  [[nodiscard]] uint64_t next_id() const { return next_id_; }

  // Returns the first term whose id is at least `from_id`, or null.
  [[nodiscard]] const IndexedTerm* next_term(uint64_t from_id) const {
    const uint64_t id = by_id_.next(from_id);
    return id == kEndOfDocs ? nullptr : &at(id);
  }

  // Finds or adds a term. REQUIRES: add_posting() follows.
  [[nodiscard]] IndexedTerm& intern(TermSpace space, std::string_view text);
  void add_posting(IndexedTerm& term, DocId doc, std::string_view payload);
  // Removes the term with its last posting.
  void remove_posting(uint64_t term_id, DocId doc);

  [[nodiscard]] size_t size() const { return by_id_.size(); }

  [[nodiscard]] size_t posting_count() const { return posting_count_; }

  [[nodiscard]] uint64_t changes() const { return changes_; }

  [[nodiscard]] size_t memory() const { return memory_ + by_id_.memory() + ordered_.memory(); }

  bool release(Work& work);

 private:
  friend class TermWalk;

  struct Item {
    uint64_t prefix = 0;  // the space and six bytes, which decide most comparisons
    IndexedTerm* term = nullptr;
  };

  [[nodiscard]] ListPosition lower_bound(TermSpace space, std::string_view text) const;
  [[nodiscard]] bool holds(ListPosition at, TermSpace space, std::string_view text) const;
  void free_term(const IndexedTerm& term);

  IdMap<footprint::WithTail<IndexedTerm>> by_id_;
  SortedList<Item> ordered_;
  uint64_t next_id_ = 0;
  uint64_t changes_ = 0;
  size_t posting_count_ = 0;
  size_t memory_ = 0;
};

// Visits the terms of one space in byte order. A change of the index invalidates it, so a walk in
// slices copies the term at which it stopped, and starts a new walk there.
class TermWalk {
 public:
  TermWalk(const TermDictionary& dictionary, TermSpace space, std::string_view from)
      : list_(&dictionary.ordered_), at_(dictionary.lower_bound(space, from)), space_(space) {}

  [[nodiscard]] bool at_end() const { return list_->is_end(at_) || current().space() != space_; }

  // These three require that the walk is not at its end.
  [[nodiscard]] std::string_view term() const { return current().text(); }

  [[nodiscard]] size_t documents() const { return current().documents; }

  void next() { at_ = list_->next(at_); }

 private:
  [[nodiscard]] const IndexedTerm& current() const { return *(*list_)[at_].term; }

  const SortedList<TermDictionary::Item>* list_;
  ListPosition at_;
  TermSpace space_;
};

}  // namespace quoris::search
