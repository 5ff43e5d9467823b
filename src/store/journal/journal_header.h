// JournalHeader: names the history that a journal holds. docs/internals/journal.md.
//
// An offset counts the bytes before it, as master_repl_offset does. The encodings are part of data
// format 10. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::store {

// An earlier id of the same history. It is valid for the offsets up to `end`.
struct FormerJournalId {
  std::string id;
  uint64_t end = 0;

  bool operator==(const FormerJournalId&) const = default;
  static constexpr FieldList<&FormerJournalId::id, &FormerJournalId::end> kFields{};
};

struct JournalHeader {
  static constexpr size_t kFormerIdsMax = 16;

  std::string id{};                       // 40 hexadecimal digits; empty if there is no journal
  std::vector<FormerJournalId> former{};  // newest first
  bool is_following = false;              // the bytes and the id are those of a REPLICAOF source
  uint64_t floor = 0;                     // while following: the bytes from here on are not trimmed
  std::optional<DbIndex> database{};      // selected at the end; unset: the next write selects one
  uint64_t unportable = 0;                // the sum of TextUnit::unportable
  uint64_t functions = 0;                 // a hash of the libraries that were last journalled
  std::string cluster{};                  // the id of the cluster that wrote this header
  uint64_t generation = 0;                // new whenever rendering starts; 0 while following
  std::string replaced_setting{};         // the map's journal setting when `generation` was drawn

  bool operator==(const JournalHeader&) const = default;
  static constexpr FieldList<&JournalHeader::id, &JournalHeader::former,
                             &JournalHeader::is_following, &JournalHeader::floor,
                             &JournalHeader::database, &JournalHeader::unportable,
                             &JournalHeader::functions, &JournalHeader::cluster,
                             &JournalHeader::generation, &JournalHeader::replaced_setting>
      kFields{};
};

struct JournalStatus {
  JournalHeader header{};
  uint64_t first = 0;  // of the bytes in memory
  uint64_t end = 0;

  [[nodiscard]] bool is_on() const { return !header.id.empty(); }

  // Returns master_replid2 and its end. The id is empty if there is none.
  [[nodiscard]] FormerJournalId previous() const {
    return header.former.empty() ? FormerJournalId() : header.former.front();
  }

  // Returns true if a follower with `offset` bytes of `id` has a prefix of this journal.
  [[nodiscard]] bool continues(std::string_view id, uint64_t offset) const {
    if (id == header.id) return is_on() && offset <= end;
    return std::ranges::any_of(header.former, [&](const FormerJournalId& one) {
      return one.id == id && offset <= one.end;
    });
  }

  static constexpr FieldList<&JournalStatus::header, &JournalStatus::first, &JournalStatus::end>
      kFields{};
};

}  // namespace quoris::store
