// DocumentTerms: collects the words, stems and tags of one document, and writes their postings.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/breath.h"
#include "search/index/document_reader.h"
#include "search/index/posting_format.h"
#include "search/index/term_dictionary.h"
#include "search/schema/schema.h"
#include "search/text/analyzer.h"
#include "search/work.h"

namespace quoris::search {

class DocumentTerms {
 public:
  // The memory of each distinct term until write(), and of each occurrence of a word.
  static constexpr size_t kDraftBytes = 96;
  static constexpr size_t kOccurrenceBytes = 3;

  // If memory is refused, the methods stop early, and leave terms without postings behind.
  DocumentTerms(const Schema& schema, TermDictionary& dictionary, Stemmer& stemmer, Work& work,
                Breath& breath, MemoryCharge& memory)
      : schema_(schema),
        dictionary_(dictionary),
        stemmer_(stemmer),
        work_(work),
        breath_(breath),
        memory_(memory) {}

  // REQUIRES: fields come in ascending order, and write() follows.
  void add(size_t field, const FieldContent& content);

  // Returns the term ids in the form of Document::term_ids().
  [[nodiscard]] std::string write(DocId doc);

  [[nodiscard]] double length() const { return length_; }

 private:
  struct Draft {
    IndexedTerm* term = nullptr;
    PayloadWriter payload{};
    Draft* stem = nullptr;  // null until it is computed; this draft if the word is its own stem
  };

  void add_texts(size_t field, const FieldContent& content);
  void add_word(std::string_view word, Occurrence occurrence);
  void add_tags(size_t field, std::string_view value);
  Draft& draft_of(TermSpace space, std::string_view text);
  void spend(size_t steps);

  const Schema& schema_;
  TermDictionary& dictionary_;
  Stemmer& stemmer_;
  Work& work_;
  Breath& breath_;
  MemoryCharge& memory_;
  std::map<uint64_t, Draft> drafts_;  // by term id
  double length_ = 0;
};

}  // namespace quoris::search
