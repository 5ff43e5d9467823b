#include "search/index/document_terms.h"

namespace quoris::search {
namespace {

// The distance between two strings of one JSON field, as in RediSearch. No phrase spans it.
constexpr uint32_t kPositionsBetweenValues = 100;

constexpr size_t kStepsToReadToken = 10;
constexpr size_t kStepsToInternTerm = 50;
constexpr size_t kStepsToStemWord = 40;
constexpr size_t kStepsToAddPosting = 30;

}  // namespace

void DocumentTerms::add(size_t field, const FieldContent& content) {
  const Field& options = schema_.fields[field];
  if (!content.is_present && options.index_missing) draft_of(missing_space(field), "");
  if (options.no_index) return;
  for (const std::string_view text : content.texts) {
    spend(text.size() / 4);
    // The text may be a single term, which is folded and copied before it is charged.
    if (!memory_.ask((options.type == FieldType::text ? 3 : 2) * text.size())) return;
  }
  if (options.type == FieldType::text) add_texts(field, content);
  if (options.type != FieldType::tag) return;
  for (const std::string_view value : content.texts) add_tags(field, value);
}

std::string DocumentTerms::write(DocId doc) {
  std::string ids;
  uint64_t previous = 0;
  for (auto at = drafts_.begin(); at != drafts_.end(); at = drafts_.erase(at)) {
    if (!memory_.ask(2 * at->second.payload.bytes().size())) break;
    dictionary_.add_posting(*at->second.term, doc, at->second.payload.bytes());
    append_fields(ids, at->first - previous);
    previous = at->first;
    spend(kStepsToAddPosting);
  }
  return ids;
}

void DocumentTerms::add_texts(size_t field, const FieldContent& content) {
  const auto ordinal = static_cast<uint32_t>(field);
  uint32_t position = 0;
  std::string word;
  for (const std::string_view text : content.texts) {
    if (memory_.is_refused()) return;
    if (text.empty() && schema_.fields[field].index_empty) add_word("", {ordinal, position++});
    const uint32_t first = position;
    for (Tokenizer words(text); !memory_.is_refused() && words.next(word);) {
      spend(kStepsToReadToken);
      if (is_stop_word(schema_, word)) continue;
      if (const auto dotless = dotless_term(schema_, words.spelling())) {
        memory_.add(kOccurrenceBytes);
        draft_of(TermSpace::words, *dotless).payload.add({ordinal, position});
      }
      add_word(word, {ordinal, position++});
    }
    if (position != first) position += kPositionsBetweenValues - 1;
  }
}

void DocumentTerms::add_word(std::string_view word, Occurrence occurrence) {
  const Field& options = schema_.fields[occurrence.field];
  length_ += options.weight;
  memory_.add(kOccurrenceBytes);
  Draft& draft = draft_of(TermSpace::words, word);
  draft.payload.add(occurrence);
  if (options.no_stem || word.size() < kStemmedWordBytesMin) return;
  if (draft.stem == nullptr) {
    const std::string_view stem = stemmer_.stem(word);
    draft.stem = stem == word ? &draft : &draft_of(TermSpace::stems, stem);
    spend(kStepsToStemWord);
  }
  if (draft.stem != &draft) draft.stem->payload.add(occurrence);
}

void DocumentTerms::add_tags(size_t field, std::string_view value) {
  const Field& options = schema_.fields[field];
  std::string_view tag;
  for (TagSplitter tags(value, options.separator); !memory_.is_refused() && tags.next(tag);) {
    spend(kStepsToReadToken);
    if (tag.empty() && !options.index_empty) continue;
    draft_of(tag_space(field), options.case_sensitive ? tag : fold_case(tag));
  }
}

DocumentTerms::Draft& DocumentTerms::draft_of(TermSpace space, std::string_view text) {
  spend(kStepsToInternTerm);
  IndexedTerm& term = dictionary_.intern(space, text);
  Draft& draft = drafts_[term.id];
  if (draft.term != nullptr) return draft;
  memory_.add(kDraftBytes + (term.documents == 0 ? TermDictionary::term_bytes(text) : 0));
  draft.term = &term;
  return draft;
}

void DocumentTerms::spend(size_t steps) {
  constexpr size_t kStepsPerUnit = 10;
  work_.spend(steps);
  breath_.work(steps / kStepsPerUnit);
}

}  // namespace quoris::search
