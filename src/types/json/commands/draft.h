// Draft: the edits that a command plans for one key. The store sees none of them until commit(), so
// a command that fails halfway changes nothing.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/write/writer.h"
#include "types/json/document/document.h"

namespace quoris::types::json {

class Draft {
 public:
  // `entry` holds JSON, or is null. It must stay as it is until commit().
  Draft(store::Entry* entry, const Budget& budget)
      : entry_(entry), breath_(budget.breath()), claim_(budget.memory()) {}

  [[nodiscard]] bool has_edits() const { return !records_.empty(); }

  // Returns true if the key had a document before the edits.
  [[nodiscard]] bool exists() const { return entry_ != nullptr; }

  // Returns that document. REQUIRES: exists().
  [[nodiscard]] Value original() const { return root_of(*entry_); }

  // Returns what commit() will allocate and log. REQUIRES: finish() returned true.
  [[nodiscard]] MemoryNeed memory_need();

  // Returns the document with all edits so far. Views from before the first edit stay valid until
  // commit(); later ones are valid until the next call that follows an edit.
  [[nodiscard]] Value root();

  // Returns true if no edit so far can have changed or moved the value at this position of the
  // original. Unlike root(), this copies nothing. It gives up and returns false after many edits.
  [[nodiscard]] bool is_untouched(Position position) const;

  // Positions refer to the document with all edits so far. An edit beyond a limit sets error().
  void replace(Position position, std::string_view value);
  void splice(Position position, Kind kind, size_t index, size_t removed, std::string_view bytes);

  // For a command that runs on a full node: its edits make the document so much longer.
  void add_growth(size_t bytes) { growth_ += bytes; }

  [[nodiscard]] size_t growth() const { return growth_; }

  // Makes the command fail with this error, unless it has one already.
  void fail(std::string error);

  [[nodiscard]] const std::optional<std::string>& error() const { return error_; }

  // Checks the size of the result. Returns false if the draft has an error.
  [[nodiscard]] bool finish();

  // Writes the edits, if there are any, and raises the event. REQUIRES: finish() returned true.
  void commit(store::Writer& writer, const store::HashedKey& key, std::string_view event);

 private:
  void add(const Edit& edit);
  Document& edited();

  store::Entry* entry_;
  Breath& breath_;
  MemoryClaim claim_;
  std::string records_;
  std::unique_ptr<Document> copy_;  // made only if it is needed
  size_t applied_ = 0;              // bytes of the records that the copy has
  size_t growth_ = 0;
  std::optional<std::string> error_;
};

// Replaces the whole document at a key by a packed value. The key keeps its TTL.
void put_document(store::Writer& writer, const store::HashedKey& key, const store::Entry* entry,
                  std::string_view value, std::string_view event, Breath& breath);

}  // namespace quoris::types::json
