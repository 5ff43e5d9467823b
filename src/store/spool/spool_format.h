// The records that hold a partition's spool and the state of the merge. docs/internals/journal.md.
//
// All are strings in the records keyspace of their partition, and part of data format 10. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "store/mutation.h"
#include "store/partition_layout.h"
#include "store/version.h"

namespace quoris::store {

// A SpoolHeader. A chunk, which holds whole entries, has this name followed by its number.
inline constexpr std::string_view kSpoolKey = "spool";
// The newest cut that the partition has applied. The value is opaque.
inline constexpr std::string_view kSpoolCutKey = "spool-cut";
// In partition 0: a MergeHeader, and each partition's cursor as 8 bytes, little-endian.
inline constexpr std::string_view kSpoolMergeKey = "spool-merge";
inline constexpr std::string_view kSpoolCursorsKey = "spool-cursors";

// Returns true for the only mutation of a record that a transaction may carry.
[[nodiscard]] inline bool is_cut(const PartitionLayout& layout, const Mutation& mutation) {
  return mutation.key == kSpoolCutKey && mutation.kind == MutationKind::put_string &&
         layout.is_records(mutation.db);
}

struct SpoolHeader {
  uint64_t generation = 0;    // of the journal; a spool of another one counts as absent
  Version base = kNoVersion;  // the stamp of the last trimmed entry, or of the last drop
  Version lost = kNoVersion;  // the stamp of the last drop after a loss of writes
  uint64_t first = 0;         // the chunks' numbers are in [first, end)
  uint64_t end = 0;
  uint64_t full_bytes = 0;  // in all chunks but the last

  static constexpr FieldList<&SpoolHeader::generation, &SpoolHeader::base, &SpoolHeader::lost,
                             &SpoolHeader::first, &SpoolHeader::end, &SpoolHeader::full_bytes>
      kFields{};
};

// A TextUnit, or the marker of a cut.
struct SpoolEntry {
  Version stamp = kNoVersion;  // ascending within a spool
  PartitionIndex partition{0};
  uint64_t cut = 0;  // the cut's id; 0 for text
  DbIndex first_db{0};
  DbIndex last_db{0};
  uint32_t unportable = 0;
  std::string_view text = {};

  static constexpr FieldList<&SpoolEntry::stamp, &SpoolEntry::partition, &SpoolEntry::cut,
                             &SpoolEntry::first_db, &SpoolEntry::last_db, &SpoolEntry::unportable,
                             &SpoolEntry::text>
      kFields{};
};

// The journal's position at a cut's marker.
struct MergedCut {
  uint64_t cut = 0;
  std::string id = {};  // empty if the journal may lack writes that follow the cut
  uint64_t offset = 0;
  DbIndex database{0};

  static constexpr FieldList<&MergedCut::cut, &MergedCut::id, &MergedCut::offset,
                             &MergedCut::database>
      kFields{};
};

struct MergeHeader {
  static constexpr size_t kCutsMax = 16;

  uint64_t generation = 0;
  Version gap_end = kNoVersion;      // entries up to this stamp may be missing
  std::vector<MergedCut> cuts = {};  // the newest, oldest first

  static constexpr FieldList<&MergeHeader::generation, &MergeHeader::gap_end, &MergeHeader::cuts>
      kFields{};
};

}  // namespace quoris::store
