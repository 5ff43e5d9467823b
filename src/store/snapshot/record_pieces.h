// RecordPieces: reads a RecordValue in pieces while commands change it, from a frozen view if its
// type has one (store/record_value.h).
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "base/planted.h"
#include "store/record_value.h"

namespace quoris::store {

class RecordPieces {
 public:
  explicit RecordPieces(const RecordValue& value)
      : frozen_(QUORIS_PLANTED("store: positional records are read from the live value")
                    ? nullptr
                    : value.freeze()),
        cursor_((is_frozen() ? *frozen_ : value).cursor()) {}

  // Returns true if the pieces show the value as it was at the construction.
  [[nodiscard]] bool is_frozen() const { return frozen_ != nullptr; }

  // Replaces `out` by the next piece, which may be empty. Returns true if it was the last.
  // `entry` holds the live value. It may be null if is_frozen().
  [[nodiscard]] bool read(const Entry* entry, size_t bytes, std::string& out) {
    out.clear();
    PieceBuffer buffer(out);
    return read(entry, bytes, buffer);
  }

  // The same for an empty buffer.
  [[nodiscard]] bool read(const Entry* entry, size_t bytes, PieceBuffer& out) {
    return cursor_->read(is_frozen() ? *frozen_ : record_value(*entry), bytes, out);
  }

 private:
  std::unique_ptr<const RecordValue> frozen_;
  std::unique_ptr<RecordCursor> cursor_;
};

}  // namespace quoris::store
