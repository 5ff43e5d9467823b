#include "search/index/index.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "search/index/document_cost.h"
#include "search/index/document_reader.h"
#include "search/index/document_terms.h"
#include "search/index/value_digest.h"
#include "search/text/analyzer.h"
#include "search/vector/vector_index.h"

namespace quoris::search {
namespace {

constexpr size_t kStepsToFindDocumentByKey = 40;
constexpr size_t kStepsToChangeDocument = 80;
constexpr size_t kStepsToChangeNumber = 60;
constexpr size_t kStepsToChangeVector = 100;
constexpr size_t kStepsToRemovePosting = 60;
constexpr size_t kStepsToVisitColumn = 4;
constexpr size_t kIndexedBytesPerStep = 16;

constexpr size_t kDocumentRecordBytes = 128;
constexpr size_t kOutlierDocumentBytes = size_t{1} << 20;

}  // namespace

// Everything that a field stores other than terms.
struct Index::Column {
  NumberIndex numbers{};
  IdMap<CompactBytes> sort_texts{};
  size_t text_memory = 0;
  std::optional<VectorIndex> vectors{};

  void erase_sort_text(DocId doc) {
    sort_texts[doc].clear(text_memory);
    sort_texts.erase(doc);
  }
};

struct Index::Readers {
  DocumentReader fields;
  Stemmer stemmer;
};

Index::Index(std::shared_ptr<const Schema> schema, Breather* breather, MemoryAccount* memory,
             HashSecret secret)
    : schema_(std::move(schema)),
      breath_(breather),
      account_(QUORIS_PLANTED("search: indexing asks for no memory") ? nullptr : memory),
      secret_(secret),
      readers_(new Readers{DocumentReader(*schema_, breath_), Stemmer(schema_->language)}),
      columns_(schema_->fields.size()) {
  for (size_t i = 0; i < columns_.size(); ++i) {
    const Field& field = schema_->fields[i];
    if (field.type == FieldType::vector) columns_[i].vectors.emplace(field.vector);
  }
}

Index::~Index() = default;

bool Index::put(const store::Entry& entry, Work& work, int64_t over_ms) {
  if (refusal_) return false;
  const std::optional<DueTimes> due = readers_->fields.due_times(entry, over_ms, work);
  if (!due) return remove(entry.key(), work);
  work.spend(kStepsToFindDocumentByKey);
  const Document* const old = documents_.find_any(entry.key());
  if (old != nullptr && old->version() == entry.version() && old->due() == *due) return false;
  ++changes_;
  work.spend(kStepsToChangeDocument + entry.key().size() / kIndexedBytesPerStep);
  MemoryCharge charge(account_);
  DocumentTable::NewDocument added{.key = entry.key(), .version = entry.version(), .due = *due};
  const auto contents = readers_->fields.read(entry, over_ms, work, charge);
  if (contents && !charge.is_refused()) added.digest = digest_values(*contents, secret_, work);
  // A paused job may have copied the document's other fields, or sorted it by its version.
  if (old != nullptr && added.digest && old->has_digest(*added.digest) &&
      (!is_watched() || QUORIS_PLANTED("search: a paused job misses an unindexed change"))) {
    documents_.renew(old->id(), added);
    return true;
  }
  if (old != nullptr) erase(*old, work);
  const size_t before = memory();
  if (charge.add(kDocumentRecordBytes + entry.key().size())) {
    if (contents) {
      add(added, *contents, work, charge);
    } else {
      added.rejected = contents.error();
      documents_.add(added);
    }
  }
  if (charge.is_refused()) {
    refusal_ = {.key = std::string(entry.key()),
                .version = entry.version(),
                .kept_bytes = net_growth(memory(), before),
                .wanted_bytes = charge.refused_bytes()};
  } else if (charge.bytes() > kOutlierDocumentBytes) {
    outlier_bytes_ += net_growth(memory(), before);
  }
  return true;
}

bool Index::remove(std::string_view key, Work& work) {
  work.spend(kStepsToFindDocumentByKey);
  const Document* old = documents_.find_any(key);
  if (old == nullptr || refusal_) return false;
  erase(*old, work);
  ++changes_;
  return true;
}

void Index::add(DocumentTable::NewDocument added, const std::vector<FieldContent>& contents,
                Work& work, MemoryCharge& charge) {
  const DocId doc = documents_.last_id() + 1;
  DocumentTerms terms(*schema_, dictionary_, readers_->stemmer, work, breath_, charge);
  for (size_t i = 0; i < columns_.size(); ++i) {
    const Field& field = schema_->fields[i];
    const FieldContent& content = contents[i];
    Column& column = columns_[i];
    terms.add(i, content);
    if (!charge.add(column_bytes(field, content)) || charge.is_refused()) return;
    if (!field.no_index || field.sortable) {
      column.numbers.put(doc, content.numbers, breath_);
      work.spend(content.numbers.size() * kStepsToChangeNumber);
    }
    if (field.sortable && !content.texts.empty()) {
      const std::string_view text = content.texts[0];
      const bool is_folded = schema_->key_type == KeyType::hash && !field.unf;
      if (is_folded && !charge.ask(2 * text.size())) return;
      column.sort_texts[doc].append(is_folded ? fold_case(text) : text, column.text_memory);
      work.spend(kStepsToVisitColumn + text.size() / kIndexedBytesPerStep);
    }
    if (column.vectors && !content.vectors.empty()) {
      column.vectors->put(doc, content.vectors);
      work.spend(kStepsToChangeVector + content.vectors.size() / kIndexedBytesPerStep);
    }
  }
  const std::string term_ids = terms.write(doc);
  if (!charge.ask(term_ids.size())) return;
  added.term_ids = term_ids;
  added.length = terms.length();
  documents_.add(added);
}

std::shared_ptr<RemovalLog> Index::watch_removals() const {
  std::erase_if(removal_logs_, [](const auto& watched) { return watched.expired(); });
  auto log = std::make_shared<RemovalLog>();
  removal_logs_.emplace_back(log);
  return log;
}

bool Index::is_watched() const {
  return !std::ranges::all_of(removal_logs_, [](const auto& watched) { return watched.expired(); });
}

void Index::erase(const Document& document, Work& work) {
  std::erase_if(removal_logs_, [](const auto& watched) { return watched.expired(); });
  for (const auto& watched : removal_logs_) watched.lock()->add(document.id());
  const DocId doc = document.id();
  for_each_term(document, [&](const IndexedTerm& term) {
    dictionary_.remove_posting(term.id, doc);
    work.spend(kStepsToRemovePosting);
    breath_.work(4);
  });
  for (Column& column : columns_) {
    work.spend(kStepsToVisitColumn + column.numbers.remove(doc, breath_) * kStepsToChangeNumber);
    if (column.sort_texts.find(doc) != nullptr) column.erase_sort_text(doc);
    if (!column.vectors) continue;
    column.vectors->remove(doc);
    work.spend(kStepsToChangeVector);
  }
  documents_.remove(document);
  work.spend(kStepsToChangeDocument);
}

void Index::maintain(Work& work) {
  const size_t before = memory();
  // The first field changes with each call, so that a busy one does not starve the others.
  for (size_t i = 0; i < columns_.size() && !work.is_spent(); ++i) {
    Column& column = columns_[maintained_++ % columns_.size()];
    if (column.vectors) column.vectors->maintain(work);
  }
  // One slice adds few links, so it can ask afterwards.
  if (!MemoryCharge(account_).add(net_growth(memory(), before))) refusal_ = IndexRefusal();
}

bool Index::needs_maintenance() const {
  return !refusal_ && std::ranges::any_of(columns_, [](const Column& column) {
    return column.vectors && column.vectors->needs_maintenance();
  });
}

size_t Index::pending_vectors() const {
  size_t count = 0;
  for (const Column& column : columns_) count += column.vectors ? column.vectors->pending() : 0;
  return count;
}

bool Index::release(Work& work) {
  for (Column& column : columns_) {
    if (column.vectors && !column.vectors->release(work)) return false;
    column.vectors.reset();
    while (!column.sort_texts.empty()) {
      if (work.is_spent()) return false;
      column.erase_sort_text(column.sort_texts.last());
      work.spend(2 * kStepsToVisitColumn);
    }
    if (!column.numbers.release(work)) return false;
  }
  return dictionary_.release(work) && documents_.release(work);
}

size_t Index::memory() const {
  size_t bytes = sizeof(Index) + sizeof(Readers) + documents_.memory() + dictionary_.memory();
  for (const Column& column : columns_) {
    bytes += sizeof column + column.numbers.memory() + column.sort_texts.memory() +
             column.text_memory + (column.vectors ? column.vectors->memory() : 0);
  }
  return bytes;
}

size_t Index::dead_memory() const {
  size_t bytes = 0;
  for (const Column& column : columns_) bytes += column.vectors ? column.vectors->dead_memory() : 0;
  return bytes;
}

const NumberIndex& Index::numbers(size_t field) const { return columns_[field].numbers; }

std::optional<std::string_view> Index::sort_text(size_t field, DocId doc) const {
  const CompactBytes* text = columns_[field].sort_texts.find(doc);
  return text == nullptr ? std::nullopt : std::optional(text->view());
}

const VectorIndex* Index::vectors(size_t field) const {
  const auto& held = columns_[field].vectors;
  return held ? &*held : nullptr;
}

VectorIndex* Index::vectors(size_t field) {
  auto& held = columns_[field].vectors;
  return held ? &*held : nullptr;
}

}  // namespace quoris::search
