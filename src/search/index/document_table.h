// DocumentTable: the documents of an index by id, by key and by expiry, with their totals.
//
// It also remembers the keys that were rejected for a value of the wrong type, so that the count of
// failures is a function of the keys, and equal on all replicas.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>

#include "base/breath.h"
#include "base/ids.h"
#include "base/key_layout.h"
#include "search/doc_id.h"
#include "search/index/id_map.h"
#include "search/index/sorted_list.h"
#include "search/work.h"
#include "store/version.h"

namespace quoris::search {

inline constexpr int64_t kNeverDue = std::numeric_limits<int64_t>::max();

// When a document expires, in ms since 1970.
struct DueTimes {
  int64_t key_ms = kNeverDue;
  // The first indexed field of a hash. If it has none, the time at which its last field goes.
  int64_t field_ms = kNeverDue;

  bool operator==(const DueTimes&) const = default;
};

// A keyed hash of the values that a document was indexed from.
using ValueDigest = std::array<uint64_t, 2>;

// Why a key is no document.
struct RejectedField {
  uint16_t position = 0;      // in Schema::fields
  bool is_too_large = false;  // otherwise its value is invalid
};

// The key, the term ids, the times, and a RejectedField or a ValueDigest follow in the same
// allocation, so it can't be copied.
class Document {
 public:
  Document() = default;
  Document(const Document&) = delete;
  Document& operator=(const Document&) = delete;

  [[nodiscard]] DocId id() const { return id_; }

  [[nodiscard]] std::string_view key() const { return {tail(), key_size_}; }

  [[nodiscard]] Slot slot() const { return slot_; }

  [[nodiscard]] store::Version version() const { return version_; }

  // The number of words, each multiplied by its field's weight.
  [[nodiscard]] double length() const { return length_; }

  [[nodiscard]] bool is_rejected() const { return is_rejected_; }

  // REQUIRES: is_rejected().
  [[nodiscard]] RejectedField rejected_field() const;

  [[nodiscard]] DueTimes due() const { return has_times_ ? stored_times() : DueTimes(); }

  [[nodiscard]] bool has_digest(const ValueDigest& digest) const;

  // The gaps between the ids of its terms, as varints.
  [[nodiscard]] std::string_view term_ids() const { return {tail() + key_size_, terms_size_}; }

 private:
  friend class DocumentTable;

  [[nodiscard]] const char* tail() const { return reinterpret_cast<const char*>(this + 1); }

  [[nodiscard]] size_t times_size() const { return has_times_ ? sizeof(DueTimes) : 0; }

  [[nodiscard]] DueTimes stored_times() const;
  [[nodiscard]] size_t memory() const;

  DocId id_ = kNoDoc;
  store::Version version_ = store::kNoVersion;
  float length_ = 0;
  uint32_t key_size_ = 0;
  uint32_t terms_size_ = 0;
  Slot slot_{};
  bool has_times_ : 1 = false;
  bool has_digest_ : 1 = false;
  bool is_rejected_ = false;
};

struct DocumentTotals {
  static constexpr double kUnitsPerWord = 4096;

  uint32_t documents = 0;
  uint32_t failures = 0;      // the keys that are rejected now
  uint64_t length_units = 0;  // an integer, so that it does not depend on the order of writes

  [[nodiscard]] static DocumentTotals of(const Document& document);

  [[nodiscard]] double length() const { return static_cast<double>(length_units) / kUnitsPerWord; }

  void operator+=(const DocumentTotals& other);
  void operator-=(const DocumentTotals& other);
  bool operator==(const DocumentTotals&) const = default;
};

// Documents in the order of a time, and then of their ids. Rejected keys are included.
class DueList {
 public:
  struct Item {
    int64_t at_ms = std::numeric_limits<int64_t>::min();
    DocId doc = kNoDoc;
    const Document* document = nullptr;
  };

  [[nodiscard]] int64_t earliest_ms() const {
    return items_.empty() ? kNeverDue : items_[ListPosition()].at_ms;
  }

  // Returns the item after this time and id if it is due at `until_ms`, or null. Start with Item().
  // `previous` may be a copy from before a change of the index.
  [[nodiscard]] const Item* next(const Item& previous, int64_t until_ms) const;

 private:
  friend class DocumentTable;

  [[nodiscard]] ListPosition lower_bound(int64_t at_ms, DocId doc) const;
  void add(int64_t at_ms, const Document& document);
  void remove(int64_t at_ms, const Document& document);

  SortedList<Item> items_;
};

class DocumentTable {
 public:
  struct NewDocument {
    std::string_view key{};
    store::Version version = store::kNoVersion;
    DueTimes due{};
    double length = 0;
    std::string_view term_ids{};
    std::optional<RejectedField> rejected{};
    std::optional<ValueDigest> digest{};  // never of a rejected key
  };

  // Both return null if there is no such document. A pointer is valid until its key changes.
  [[nodiscard]] const Document* find(DocId doc) const {
    const auto* found = by_id_.find(doc);
    return found == nullptr ? nullptr : found->get();
  }

  [[nodiscard]] const Document* find(std::string_view key) const;
  // Also finds a rejected key.
  [[nodiscard]] const Document* find_any(std::string_view key) const;

  // Returns the first document at or after `from`, or kEndOfDocs.
  [[nodiscard]] DocId next(DocId from) const { return by_id_.next(from); }

  // Likewise, but includes rejected keys, and returns null at the end.
  [[nodiscard]] const Document* next_any(DocId from) const;
  [[nodiscard]] const Document* next_rejected(DocId from) const;

  // The highest id that was ever assigned.
  [[nodiscard]] DocId last_id() const { return last_id_; }

  [[nodiscard]] size_t size() const { return by_id_.size(); }

  [[nodiscard]] const DocumentTotals& totals() const { return totals_; }

  // Sums the slots in [first, end). It costs one lookup for each aligned run of 32 slots.
  [[nodiscard]] DocumentTotals totals(size_t first, size_t end) const;

  [[nodiscard]] const DueList& due_keys() const { return due_keys_; }

  [[nodiscard]] const DueList& due_fields() const { return due_fields_; }

  // Assigns last_id() + 1. REQUIRES: the key is not in the table.
  void add(const NewDocument& added) { insert(++last_id_, added); }

  // Gives the document the version and the times of `renewed`. REQUIRES: key and digest are equal.
  void renew(DocId doc, NewDocument renewed);
  void remove(const Document& document);
  // See Index::place_documents().
  void place(const KeyLayout& layout, Breath& breath);

  [[nodiscard]] size_t memory() const;
  bool release(Work& work);

 private:
  using Owners = IdMap<footprint::WithTail<Document>>;

  // Keys are ordered by hash and then by bytes. So collisions are harmless, and need no secret.
  struct KeyItem {
    uint64_t hash = 0;
    const Document* document = nullptr;
  };

  [[nodiscard]] ListPosition key_position(uint64_t hash, std::string_view key) const;
  void insert(DocId doc, const NewDocument& added);
  void free_document(const Document& document);
  void add_to_slot(Document& document);

  const KeyLayout* layout_ = nullptr;
  Owners by_id_;
  Owners rejected_;
  SortedList<KeyItem> by_key_;
  DueList due_keys_;
  DueList due_fields_;
  DocumentTotals totals_;
  IdMap<DocumentTotals> slot_totals_;
  IdMap<DocumentTotals> run_totals_;
  DocId last_id_ = kNoDoc;
  size_t memory_ = 0;
};

}  // namespace quoris::search
