#include "search/index/index_check.h"

#include <fmt/format.h>

#include <map>

#include "base/text.h"
#include "search/vector/vector_index.h"

namespace quoris::search {
namespace {

// All that queries can learn from an index, as text for each key. It does not depend on ids.
class IndexDescription {
 public:
  explicit IndexDescription(const Index& index) : index_(index) {
    add_documents();
    add_due(index.documents().due_keys(), "expires");
    add_due(index.documents().due_fields(), "field-expires");
    add_terms(TermSpace::words);
    add_terms(TermSpace::stems);
    for (size_t field = 0; field < index.schema().fields.size(); ++field) {
      add_terms(tag_space(field));
      add_terms(missing_space(field));
      add_numbers(field);
      if (index.vectors(field) != nullptr) add_vectors(field);
    }
  }

  std::map<std::string_view, std::string> by_key;
  std::string defects;

 private:
  std::string& text_of(DocId doc) {
    const Document* document = index_.documents().find(doc);
    if (document != nullptr) return by_key[document->key()];
    return defects += fmt::format(" removed document {} has", doc);
  }

  void add_documents() {
    const DocumentTable& table = index_.documents();
    DocumentTotals totals;
    for (const Document* one = table.next_any(1); one != nullptr;
         one = table.next_any(one->id() + 1)) {
      totals += DocumentTotals::of(*one);
      if (table.find_any(one->key()) != one) defects += " a document is not found by its key";
      std::string& text = by_key[one->key()];
      text += fmt::format("version={} length={} rejected={}", raw(one->version()), one->length(),
                          one->is_rejected());
      for (size_t field = 0; field < index_.schema().fields.size(); ++field) {
        const auto sorted = index_.sort_text(field, one->id());
        if (sorted) text += fmt::format(" sort{}={}", field, *sorted);
      }
    }
    if (totals != table.totals()) defects += " the totals are wrong";
  }

  void add_due(const DueList& list, std::string_view name) {
    for (const auto* item = list.next({}, kNeverDue); item != nullptr;
         item = list.next(*item, kNeverDue)) {
      by_key[item->document->key()] += fmt::format(" {}={}", name, item->at_ms);
    }
  }

  void add_terms(TermSpace space) {
    for (TermWalk walk = index_.terms(space); !walk.at_end(); walk.next()) {
      PostingCursor cursor = index_.postings(space, walk.term());
      size_t count = 0;
      for (DocId doc = kNoDoc; (doc = cursor.seek(doc + 1, work_)) != kEndOfDocs; ++count) {
        std::string& text = text_of(doc);
        text += fmt::format(" term{}={}", raw(space), walk.term());
        Occurrence one;
        for (Occurrences all = cursor.occurrences(); all.next(one);) {
          text += fmt::format("@{}.{}", one.field, one.position);
        }
      }
      if (count == 0 || count != walk.documents()) defects += " a term's count is wrong";
    }
  }

  void add_numbers(size_t field) {
    const NumberIndex& numbers = index_.numbers(field);
    RangeCursor cursor(numbers, NumberRange());
    size_t count = 0;
    for (DocId doc = kNoDoc; (doc = cursor.seek(doc + 1, work_)) != kEndOfDocs;) {
      for (const double value : numbers.values(doc)) {
        text_of(doc) += fmt::format(" number{}={}", field, value);
        ++count;
      }
    }
    if (count != numbers.size()) defects += " a field's count of numbers is wrong";
  }

  // The distance to a fixed vector stands for the document's vector.
  void add_vectors(size_t field) {
    const VectorOptions& options = index_.schema().fields[field].vector;
    std::string blob;
    for (size_t i = 0; i < options.dimensions; ++i) {
      append_element(blob, options.type, 1 / static_cast<double>(3 + i % 61));
    }
    const auto probe = make_query_vector(options, blob);
    const VectorIndex& vectors = *index_.vectors(field);
    for (DocId doc = kNoDoc; (doc = vectors.next_doc(doc + 1)) != kEndOfDocs;) {
      const double distance = vectors.distance(*probe, doc, work_).value_or(-1);
      text_of(doc) += fmt::format(" vector{}={}", field, distance);
    }
  }

  const Index& index_;
  Work work_ = Work::unlimited();
};

}  // namespace

std::optional<std::string> check_index(const Index& index,
                                       std::span<const store::Entry* const> entries,
                                       const std::function<bool(std::string_view)>& is_skipped) {
  Index fresh(index.shared_schema());
  Work work = Work::unlimited();
  for (const store::Entry* entry : entries) fresh.put(*entry, work);
  IndexDescription actual(index);
  IndexDescription expected(fresh);
  if (!actual.defects.empty()) return "the index is inconsistent:" + actual.defects;
  for (const auto& [key, text] : actual.by_key) expected.by_key.try_emplace(key);
  for (const auto& [key, text] : expected.by_key) {
    if (actual.by_key[key] == text || (is_skipped && is_skipped(key))) continue;
    return fmt::format("key {} is indexed as [{}] instead of [{}]", quote_for_display(key),
                       actual.by_key[key], text);
  }
  return std::nullopt;
}

}  // namespace quoris::search
