// ValueEncoder: writes a large value in the RDB format piece by piece, as it was at the encoder's
// creation, while commands change it.
//
// It reads the live value. Before a change it saves only the unread pieces that the change touches.
// It must keep no pointer into the value, and must not rely on the value's layout: both change
// unannounced in defragmentation, and when the sequencer runs a transaction and undoes it.
#pragma once

#include <memory>
#include <string>

#include "rdb/dialect.h"
#include "rdb/snapshot/spool.h"
#include "store/entry.h"
#include "store/write/change_observer.h"

namespace quoris::rdb {

class ValueEncoder {
 public:
  ValueEncoder() = default;
  ValueEncoder(const ValueEncoder&) = delete;
  ValueEncoder& operator=(const ValueEncoder&) = delete;
  virtual ~ValueEncoder() = default;

  // Does up to about a piece of work, and appends its bytes, if any. An element of a collection is
  // never split. Returns true at the end of the value.
  [[nodiscard]] virtual bool read(const store::Entry& entry, std::string& out) = 0;

  // Returns false if the caller must read all the rest before this change.
  // REQUIRES: the change is of the value's type, and its kind is neither `whole` nor `none`.
  [[nodiscard]] virtual bool before_change(const store::Entry& entry,
                                           const store::ValueChange& change) = 0;

  // Returns true if changes cost memory outside the spool, so that a changed value should be read
  // without waiting for the export's client.
  [[nodiscard]] virtual bool copies_on_write() const { return false; }
};

// Appends the beginning of the value, from its type byte on, and returns the encoder of the rest.
// Appends all of a value that fits into a piece, and returns null.
[[nodiscard]] std::unique_ptr<ValueEncoder> begin_value(const store::Entry& entry, Spool& spool,
                                                        std::string& out, Dialect dialect);

}  // namespace quoris::rdb
