// Journal: the view of the node's log that replies and replicas depend on. The server implements
// it, because its settings define how durable a change has to be.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>

namespace quoris::member {

class Journal {
 public:
  virtual ~Journal() = default;
  // Returns the log position that covers all changes of completed event loop turns.
  [[nodiscard]] virtual uint64_t appended() const = 0;
  // Returns the position up to which changes are as durable as `appendfsync` requires.
  [[nodiscard]] virtual uint64_t acknowledged() const = 0;
  // Returns the position up to which changes are fsynced, regardless of `appendfsync`.
  [[nodiscard]] virtual uint64_t synced() const = 0;
  virtual void request_sync() = 0;

  // Returns true if a power cut would lose nothing up to acknowledged().
  [[nodiscard]] virtual bool is_acknowledged_fsynced() const { return false; }

  // Returns false with `appendonly no`.
  [[nodiscard]] virtual bool has_log() const { return true; }

  // Returns how many more bytes may queue for the disk. At 0, replicas accept no more changes.
  [[nodiscard]] virtual uint64_t room() const { return std::numeric_limits<uint64_t>::max(); }

  // Returns true if every change waits for an fsync, as under `appendfsync always`.
  [[nodiscard]] virtual bool syncs_each_commit() const { return false; }

  // While this is set, the changes of this turn and later ones begin no fsync. request_sync() does.
  virtual void hold_syncs(bool /*holds*/) {}
};

}  // namespace quoris::member
