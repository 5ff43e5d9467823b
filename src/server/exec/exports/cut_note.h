// CutNote: what a primary reports at the moment when it begins its snapshot for a full copy.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "store/journal/journal_header.h"

namespace quoris::server {

class Runtime;
class Storage;

// A position between two commands of the journal.
struct CopyPoint {
  std::string id = {};       // empty if there is no journal
  uint64_t offset = 0;       // the number of bytes before the position
  DbIndex db{0};             // the database that the stream has selected there
  bool has_indexes = false;  // the copy has definitions of search indexes; not sent

  static constexpr FieldList<&CopyPoint::id, &CopyPoint::offset, &CopyPoint::db> kFields{};
};

[[nodiscard]] CopyPoint end_of_journal(const store::JournalStatus& status);

struct CutNote {
  // Only partition 0 reports these two.
  CopyPoint journal_end = {};
  std::vector<std::string> libraries = {};  // the code of each function library

  static constexpr FieldList<&CutNote::journal_end, &CutNote::libraries> kFields{};
};

// Fills in all but the libraries. REQUIRES: no command runs, and this node leads the partition.
[[nodiscard]] CutNote cut_note(Runtime& runtime, Storage& storage, PartitionIndex partition);

}  // namespace quoris::server
