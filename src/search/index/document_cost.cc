#include "search/index/document_cost.h"

#include <string>
#include <vector>

#include "base/hash.h"
#include "base/text.h"
#include "search/index/document_terms.h"
#include "search/index/index.h"
#include "search/vector/vector_index.h"

namespace quoris::search {
namespace {

// A bitmap of hashes finds the distinct terms. Collisions hide a few percent of them.
class TermEstimator {
 public:
  TermEstimator(const Index& index, size_t text_bytes, Breath& breath)
      : index_(index), breath_(breath), seen_(4 * text_bytes + 1) {}

  void add(size_t position, std::string_view text) {
    const Field& field = index_.schema().fields[position];
    if (field.type == FieldType::text) return add_words(field, text);
    std::string_view tag;
    for (TagSplitter tags(text, field.separator); tags.next(tag);) {
      add_term(tag_space(position), field.case_sensitive ? tag : fold_case(tag));
    }
  }

  [[nodiscard]] DocumentCost cost() const { return cost_; }

 private:
  void add_words(const Field& field, std::string_view text) {
    std::string word;
    for (Tokenizer words(text); words.next(word);) {
      if (is_stop_word(index_.schema(), word)) continue;
      ++cost_.kept;
      cost_.working += DocumentTerms::kOccurrenceBytes - 1;
      if (!add_term(TermSpace::words, word)) continue;
      if (field.no_stem || word.size() < kStemmedWordBytesMin) continue;
      const std::string_view stem = stemmer_.stem(word);
      if (stem != word) add_term(TermSpace::stems, stem);
    }
  }

  // Returns true at the term's first occurrence.
  bool add_term(TermSpace space, std::string_view text) {
    breath_.work();
    const size_t bit = hash_bytes(text, {.seed = static_cast<uint64_t>(space)}) % seen_.size();
    if (seen_[bit]) return false;
    seen_[bit] = true;
    cost_.working += DocumentTerms::kDraftBytes;
    if (index_.dictionary().find(space, text) == nullptr) {
      cost_.kept += TermDictionary::term_bytes(text);
    }
    return true;
  }

  const Index& index_;
  Breath& breath_;
  Stemmer stemmer_{index_.schema().language};
  std::vector<bool> seen_;
  DocumentCost cost_;
};

bool has_indexed_terms(const Field& field) {
  return !field.no_index && (field.type == FieldType::text || field.type == FieldType::tag);
}

size_t bytes_of_numbers(size_t count) {
  constexpr size_t kBytesPerNumber = 28;
  return count * kBytesPerNumber;
}

// Returns what the removal of a document frees at once.
size_t bytes_freed_with(const Index& index, const Document& document, Breath& breath) {
  size_t bytes = 0;
  index.for_each_term(document, [&](const IndexedTerm& term) {
    breath.work();
    if (term.documents == 1) bytes += TermDictionary::term_bytes(term.text());
  });
  for (size_t i = 0; i < index.schema().fields.size(); ++i) {
    bytes += bytes_of_numbers(index.numbers(i).values(document.id()).size()) +
             index.sort_text(i, document.id()).value_or("").size();
  }
  return bytes;
}

}  // namespace

size_t column_bytes(const Field& field, const FieldContent& content) {
  size_t bytes = !field.no_index || field.sortable ? bytes_of_numbers(content.numbers.size()) : 0;
  if (field.sortable && !content.texts.empty()) bytes += content.texts[0].size();
  if (content.vectors.empty()) return bytes;
  return bytes + content.vectors.size() / blob_bytes(field.vector) * bytes_per_vector(field.vector);
}

DocumentCost estimate_document(const Index& index, std::string_view key,
                               std::span<const FieldContent> contents, Work& work, Breath& breath) {
  const std::vector<Field>& fields = index.schema().fields;
  size_t text_bytes = 0;
  size_t columns = 0;
  for (size_t i = 0; i < fields.size(); ++i) {
    if (has_indexed_terms(fields[i])) text_bytes += total_length(contents[i].texts);
    columns += column_bytes(fields[i], contents[i]);
  }
  work.spend(2 * text_bytes);
  TermEstimator terms(index, text_bytes, breath);
  for (size_t i = 0; i < fields.size(); ++i) {
    if (!has_indexed_terms(fields[i])) continue;
    for (const std::string_view text : contents[i].texts) terms.add(i, text);
  }
  const Document* const old = index.documents().find_any(key);
  const size_t freed = old == nullptr ? 0 : bytes_freed_with(index, *old, breath);
  return {.kept = net_growth(terms.cost().kept + columns, freed), .working = terms.cost().working};
}

}  // namespace quoris::search
