// StoredJournal: a journal's header and bytes, as strings in a hidden keyspace.
//
//   "journal"         the JournalHeader
//   "j"               the offsets at which the first and the last chunk begin (two varints)
//   "j" + offset      a chunk, named by its first offset (a varint)
//   "journal ..."     the notes, which are removed with the journal
//
// All chunks but the last have kChunkBytes. The last is never full, and absent while it is empty.
// So most appends are a single mutation. The keys are part of data format 10.
//
// Replication and resyncs change the keyspace directly. The decoded state is cached, and is valid
// while the keyspace's digest is unchanged.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/journal/journal_header.h"
#include "store/store.h"
#include "store/write/outbox.h"

namespace quoris::store {

[[nodiscard]] inline bool is_journal_key(std::string_view record) {
  return record.starts_with('j');
}

enum class JournalNote : uint8_t {
  missing_data,  // what a standby lacks of its source's data, as text; may exist without a journal
  unportable,    // UnportableCommands
};

class StoredJournal {
 public:
  // A chunk and its key fill one allocation of 64 KiB.
  static constexpr uint64_t kChunkBytes = 65'536 - 64;

  StoredJournal(Store& store, Outbox& outbox, DbIndex keyspace)
      : store_(store), outbox_(outbox), db_(keyspace) {}

  // The reference stays valid, but its content is current only until the keyspace changes.
  [[nodiscard]] const JournalStatus& status();

  // Returns up to `bytes_max` bytes, or none if `offset` is not kept.
  [[nodiscard]] std::string read(uint64_t offset, uint64_t bytes_max);
  // Returns a checksum of what read() would return.
  [[nodiscard]] uint64_t checksum(uint64_t offset, uint64_t bytes_max);

  // Returns an empty string if there is no such note. The view lasts until the next change.
  [[nodiscard]] std::string_view note(JournalNote kind) const;

  // --- changes. All REQUIRE an open batch of the outbox ------------------------------------------
  // Sets the time for the versions of the following changes.
  void set_time(int64_t now_ms) { now_ms_ = now_ms; }

  // Replaces any journal with an empty one that begins at `offset`.
  void reset(const JournalHeader& header, uint64_t offset);
  void remove();
  // An empty value removes the note, as reset() and remove() do.
  void set_note(JournalNote kind, std::string_view value);

  // The following REQUIRE status().is_on().
  void set_header(const JournalHeader& header);
  // Returns true if a chunk became full. `outlives_batch` spares the outbox a copy of the bytes.
  bool append(std::string_view bytes, bool outlives_batch = false);
  // Removes the chunks that end at or before `offset`, except those that the open batch borrows.
  void trim(uint64_t offset);

 private:
  [[nodiscard]] std::string_view find(std::string_view key) const;
  [[nodiscard]] const Entry* find_entry(std::string_view key) const;
  void load();
  template <class Visit>
  void for_each_part(uint64_t offset, uint64_t bytes_max, const Visit& visit);
  void extend_last_chunk(std::string_view bytes, bool is_borrowed);
  void write_bounds();
  void write(MutationKind kind, std::string_view key, std::string_view value = {});

  Store& store_;
  Outbox& outbox_;
  DbIndex db_;
  int64_t now_ms_ = 0;
  std::optional<uint64_t> digest_;  // of the keyspace, when the members below were current
  JournalStatus status_;
  uint64_t last_chunk_ = 0;
  std::string last_key_;
  // The batch with this number borrows the full chunks from `lent_from_` on.
  uint64_t lent_batch_ = UINT64_MAX;
  uint64_t lent_from_ = 0;
};

}  // namespace quoris::store
