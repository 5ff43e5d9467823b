#include "search/index/document_table.h"

#include <algorithm>
#include <cstring>
#include <string>

#include "base/assert.h"
#include "base/hash.h"
#include "base/key_slot.h"

namespace quoris::search {
namespace {

constexpr size_t kSlotsPerTotalsRun = 32;
// Keeps a length convertible to an integer, whatever the weights are.
constexpr double kDocumentLengthMax = 1e9;

void subtract_totals(IdMap<DocumentTotals>& map, size_t at, const DocumentTotals& part) {
  DocumentTotals& totals = map[at];
  totals -= part;
  if (totals == DocumentTotals()) map.erase(at);
}

}  // namespace

static_assert(sizeof(Document) == 32);

DueTimes Document::stored_times() const {
  DueTimes times;
  std::memcpy(&times, tail() + key_size_ + terms_size_, sizeof times);
  return times;
}

RejectedField Document::rejected_field() const {
  QUORIS_ASSERT(is_rejected_);
  RejectedField field;
  std::memcpy(&field, tail() + key_size_ + terms_size_ + times_size(), sizeof field);
  return field;
}

bool Document::has_digest(const ValueDigest& digest) const {
  const char* const stored = tail() + key_size_ + terms_size_ + times_size();
  return has_digest_ && std::memcmp(stored, digest.data(), sizeof digest) == 0;
}

size_t Document::memory() const {
  return footprint::of_bytes(sizeof(Document) + key_size_ + terms_size_ + times_size() +
                             (is_rejected_ ? sizeof(RejectedField) : 0) +
                             (has_digest_ ? sizeof(ValueDigest) : 0));
}

DocumentTotals DocumentTotals::of(const Document& document) {
  if (document.is_rejected()) return {.failures = 1};
  return {.documents = 1, .length_units = static_cast<uint64_t>(document.length() * kUnitsPerWord)};
}

void DocumentTotals::operator+=(const DocumentTotals& other) {
  documents += other.documents;
  failures += other.failures;
  length_units += other.length_units;
}

void DocumentTotals::operator-=(const DocumentTotals& other) {
  documents -= other.documents;
  failures -= other.failures;
  length_units -= other.length_units;
}

const DueList::Item* DueList::next(const Item& previous, int64_t until_ms) const {
  const ListPosition at = lower_bound(previous.at_ms, previous.doc + 1);
  return items_.is_end(at) || items_[at].at_ms > until_ms ? nullptr : &items_[at];
}

ListPosition DueList::lower_bound(int64_t at_ms, DocId doc) const {
  return items_.lower_bound(
      [=](const Item& item) { return item.at_ms != at_ms ? item.at_ms < at_ms : item.doc < doc; });
}

void DueList::add(int64_t at_ms, const Document& document) {
  if (at_ms == kNeverDue) return;
  items_.insert(lower_bound(at_ms, document.id()),
                {.at_ms = at_ms, .doc = document.id(), .document = &document});
}

void DueList::remove(int64_t at_ms, const Document& document) {
  if (at_ms != kNeverDue) items_.erase(lower_bound(at_ms, document.id()));
}

const Document* DocumentTable::find(std::string_view key) const {
  const Document* document = find_any(key);
  return document == nullptr || document->is_rejected() ? nullptr : document;
}

const Document* DocumentTable::find_any(std::string_view key) const {
  const uint64_t hash = hash_bytes(key, {});
  const ListPosition at = key_position(hash, key);
  if (by_key_.is_end(at)) return nullptr;
  const KeyItem& item = by_key_[at];
  return item.hash == hash && item.document->key() == key ? item.document : nullptr;
}

const Document* DocumentTable::next_any(DocId from) const {
  const DocId doc = by_id_.next(from);
  const DocId rejected = rejected_.next(from);
  return rejected < doc ? rejected_.at(rejected).get() : find(doc);
}

const Document* DocumentTable::next_rejected(DocId from) const {
  const DocId doc = rejected_.next(from);
  return doc == kEndOfDocs ? nullptr : rejected_.at(doc).get();
}

DocumentTotals DocumentTable::totals(size_t first, size_t end) const {
  if (first == 0 && end == key_slot::kSlots) return totals_;
  DocumentTotals sum;
  while (first < end) {
    const bool is_run = first % kSlotsPerTotalsRun == 0 && first + kSlotsPerTotalsRun <= end;
    const DocumentTotals* part =
        is_run ? run_totals_.find(first / kSlotsPerTotalsRun) : slot_totals_.find(first);
    if (part != nullptr) sum += *part;
    first += is_run ? kSlotsPerTotalsRun : 1;
  }
  return sum;
}

void DocumentTable::renew(DocId doc, NewDocument renewed) {
  Document& document = *by_id_[doc];
  document.version_ = renewed.version;
  const DueTimes old = document.due();
  if (old == renewed.due) return;
  if (!document.has_times_) {
    const std::string term_ids(document.term_ids());
    renewed.term_ids = term_ids;
    renewed.length = document.length();
    remove(document);
    return insert(doc, renewed);
  }
  due_keys_.remove(old.key_ms, document);
  due_fields_.remove(old.field_ms, document);
  char* const tail = reinterpret_cast<char*>(&document + 1);
  std::memcpy(tail + document.key_size_ + document.terms_size_, &renewed.due, sizeof(DueTimes));
  due_keys_.add(renewed.due.key_ms, document);
  due_fields_.add(renewed.due.field_ms, document);
}

void DocumentTable::insert(DocId doc, const NewDocument& added) {
  const size_t times_size = added.due == DueTimes() ? 0 : sizeof(DueTimes);
  auto& owner = (added.rejected ? rejected_ : by_id_)[doc];
  owner = footprint::make_with_tail<Document>(
      added.key.size() + added.term_ids.size() + times_size +
      (added.rejected ? sizeof(RejectedField) : 0) + (added.digest ? sizeof(ValueDigest) : 0));
  Document& document = *owner;
  document.id_ = doc;
  document.version_ = added.version;
  document.length_ =
      added.length > 0 ? static_cast<float>(std::min(added.length, kDocumentLengthMax)) : 0;
  document.key_size_ = static_cast<uint32_t>(added.key.size());
  document.terms_size_ = static_cast<uint32_t>(added.term_ids.size());
  document.has_times_ = times_size != 0;
  document.has_digest_ = added.digest.has_value();
  document.is_rejected_ = added.rejected.has_value();
  char* tail = reinterpret_cast<char*>(&document + 1);
  tail += added.key.copy(tail, added.key.size());
  tail += added.term_ids.copy(tail, added.term_ids.size());
  std::memcpy(tail, &added.due, times_size);
  if (added.rejected) std::memcpy(tail + times_size, &*added.rejected, sizeof(RejectedField));
  if (added.digest) std::memcpy(tail + times_size, added.digest->data(), sizeof(ValueDigest));
  memory_ += document.memory();

  const uint64_t hash = hash_bytes(added.key, {});
  by_key_.insert(key_position(hash, added.key), {.hash = hash, .document = &document});
  due_keys_.add(added.due.key_ms, document);
  due_fields_.add(added.due.field_ms, document);
  totals_ += DocumentTotals::of(document);
  add_to_slot(document);
}

void DocumentTable::add_to_slot(Document& document) {
  const std::string_view key = document.key();
  document.slot_ = layout_ != nullptr ? layout_->slot_of(key) : key_slot::slot_of(key);
  const DocumentTotals part = DocumentTotals::of(document);
  slot_totals_[raw(document.slot())] += part;
  run_totals_[raw(document.slot()) / kSlotsPerTotalsRun] += part;
}

void DocumentTable::place(const KeyLayout& layout, Breath& breath) {
  layout_ = &layout;
  slot_totals_ = {};
  run_totals_ = {};
  for (Owners* const owners : {&by_id_, &rejected_}) {
    for (DocId doc = owners->next(1); doc != kEndOfDocs; doc = owners->next(doc + 1)) {
      add_to_slot(*(*owners)[doc]);
      breath.work();
    }
  }
}

void DocumentTable::remove(const Document& document) {
  by_key_.erase(key_position(hash_bytes(document.key(), {}), document.key()));
  due_keys_.remove(document.due().key_ms, document);
  due_fields_.remove(document.due().field_ms, document);
  free_document(document);
}

size_t DocumentTable::memory() const {
  return memory_ + by_id_.memory() + rejected_.memory() + by_key_.memory() +
         due_keys_.items_.memory() + due_fields_.items_.memory() + slot_totals_.memory() +
         run_totals_.memory();
}

bool DocumentTable::release(Work& work) {
  constexpr size_t kStepsPerDocument = 20;
  while (!by_key_.empty() && !work.is_spent()) work.spend(by_key_.drop_leaf());
  for (DueList* list : {&due_keys_, &due_fields_}) {
    while (!list->items_.empty() && !work.is_spent()) work.spend(list->items_.drop_leaf());
  }
  for (Owners* owners : {&by_id_, &rejected_}) {
    while (!owners->empty() && !work.is_spent()) {
      free_document(*owners->at(owners->last()));
      work.spend(kStepsPerDocument);
    }
  }
  return by_id_.empty() && rejected_.empty();
}

ListPosition DocumentTable::key_position(uint64_t hash, std::string_view key) const {
  return by_key_.lower_bound([&](const KeyItem& item) {
    return item.hash != hash ? item.hash < hash : item.document->key() < key;
  });
}

void DocumentTable::free_document(const Document& document) {
  const DocumentTotals part = DocumentTotals::of(document);
  totals_ -= part;
  subtract_totals(slot_totals_, raw(document.slot()), part);
  subtract_totals(run_totals_, raw(document.slot()) / kSlotsPerTotalsRun, part);
  memory_ -= document.memory();
  (document.is_rejected() ? rejected_ : by_id_).erase(document.id());
}

}  // namespace quoris::search
