// The requests that the journal's owner serves, and their answers. They are sent between nodes.
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/fields.h"
#include "store/journal/journal_header.h"

namespace quoris::server {

// A reader keeps up only if one read can take all that clients write during its round trip.
inline constexpr uint64_t kJournalReadBytesMax = uint64_t{16} << 20;

struct JournalRequest {
  // Only append new values.
  enum class Action : uint8_t {
    // Returns a note in `bytes`: the missing data if `generation` is set, and otherwise the
    // unportable commands if `bytes_max` is set.
    status = 1,
    // Returns up to `bytes_max` bytes from `offset` on, which may end inside a command. They belong
    // to the answer's id, which may be a successor of `id`.
    read = 2,
    // Starts the journal unless there is one. Refused while a source is followed without a journal.
    start = 3,
    // Removes the journal, but not the note of missing data.
    stop = 4,
    // Replaces any journal with an empty one that follows a source from `id` and `offset` on.
    // `bytes` becomes the note of missing data.
    reset = 5,
    // Keeps the bytes, and follows a source from their end, which must be `offset`. If `id` is not
    // the current id, it replaces that, and the current one becomes a former id.
    follow = 6,
    // Appends a source's `bytes`, which begin at `offset` of `id`. Bytes that the journal has are
    // skipped, so a request may be repeated. Without bytes, it only sets `floor`.
    append = 7,
    // Ends following: takes a new id, keeps the current one as a former id, and renders writes.
    // Does nothing unless the journal is following. REQUIRES: all of its bytes are applied.
    promote = 8,
    // Stores `bytes` as the note of missing data.
    note_missing = 9,
    // Records that the follower at address `bytes` has loaded a snapshot at `id` and `offset`.
    note_full_sync = 10,
    // Journals `bytes`, which are whole commands that need no database.
    insert = 11,
  };

  Action action = Action::status;
  std::string id{};
  uint64_t offset = 0;
  uint64_t bytes_max = 0;
  std::string bytes{};
  // If set, the request is fenced unless this is Upstream::generation() at the owner.
  std::optional<uint64_t> generation{};
  // reset, follow and append store these in the header if they are set. The floor never goes back.
  // In a read, a working disk backlog sets the floor to `offset`, and so paces the writers.
  std::optional<uint64_t> floor{};
  std::optional<DbIndex> database{};  // selected at the new end
  bool is_follower = false;           // the request restarts the time of repl-backlog-ttl
  // Set by JournalClient in a read: the length and checksum of its own replica's bytes at `offset`.
  uint64_t local_bytes = 0;
  uint64_t local_checksum = 0;

  [[nodiscard]] bool is_read() const { return action <= Action::read; }

  static constexpr FieldList<&JournalRequest::action, &JournalRequest::id, &JournalRequest::offset,
                             &JournalRequest::bytes_max, &JournalRequest::bytes,
                             &JournalRequest::generation, &JournalRequest::floor,
                             &JournalRequest::database, &JournalRequest::is_follower,
                             &JournalRequest::local_bytes, &JournalRequest::local_checksum>
      kFields{};
};

// Only append new values.
enum class JournalOutcome : uint8_t {
  done = 1,
  unavailable = 2,  // the request may or may not have run, and may be repeated
  unsupported = 3,  // this member does not replicate data yet
  mismatch = 4,     // there is no journal, or its id, offsets or role don't fit the request
  trimmed = 5,      // the history matches, but the bytes are no longer kept
  fenced = 6,       // the link has another generation
};

struct JournalAnswer {
  JournalOutcome outcome = JournalOutcome::unavailable;
  store::JournalStatus status{};  // committed; empty if `unavailable` or `unsupported`
  std::string bytes{};
  bool confirms_local = false;  // the reader's own bytes are the committed ones, so none are sent

  [[nodiscard]] bool is_done() const { return outcome == JournalOutcome::done; }

  static constexpr FieldList<&JournalAnswer::outcome, &JournalAnswer::status, &JournalAnswer::bytes,
                             &JournalAnswer::confirms_local>
      kFields{};
};

}  // namespace quoris::server
