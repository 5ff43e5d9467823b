// The requests of an export (sites/jobs/snapshot_export.h) to the primary of a partition,
// and their answers. They are sent between nodes. docs/internals/transactions.md, "Exports".
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::server {

// A node drops an export's snapshots after this time without a request.
inline constexpr uint64_t kExportIdleUs = 30'000'000;

struct ExportRequest {
  // Append only.
  enum class Action : uint8_t {
    begin = 1,       // begins a snapshot of the partition
    read = 2,        // returns a page of one of its databases
    keep_alive = 3,  // renews all of the export's snapshots on the node
    end = 4,         // drops them
    pause = 5,       // makes the sequencer begin no batch for a moment
    resume = 6,
    // Looks for the RDB version that the export's snapshots on the node need. It is repeated until
    // `is_last_page`; `keys` is then the number.
    find_version = 7,
    // Like `begin`, for a follower's full copy. `keys` in the answer is a CutNote.
    begin_copy = 8,
    begin_valkey_copy = 9,
  };

  [[nodiscard]] bool is_begin() const {
    return action == Action::begin || action == Action::begin_copy ||
           action == Action::begin_valkey_copy;
  }

  Action action = Action::begin;
  uint64_t id = 0;       // random, and the same in all requests of an export
  uint32_t attempt = 0;  // a `begin` with a higher one replaces the export's snapshots
  DbIndex database{0};
  // Counts the pages of this database in this partition, from 0. In a `begin` it is an
  // rdb::Dialect.
  uint64_t page = 0;

  static constexpr FieldList<&ExportRequest::action, &ExportRequest::id, &ExportRequest::attempt,
                             &ExportRequest::database, &ExportRequest::page>
      kFields{};
};

// The first field is a bool, so that an answer never looks like an error or newer_batch_reply().
struct ExportAnswer {
  bool is_last_page = false;
  std::string error = {};               // as in a RESP error, with its code; empty if there is none
  std::vector<DbIndex> databases = {};  // after `begin`: those with keys
  // After `read`: for rdb::FileWriter::add_encoded(). After `begin` of partition 0: the catalog.
  std::string keys = {};

  static constexpr FieldList<&ExportAnswer::is_last_page, &ExportAnswer::error,
                             &ExportAnswer::databases, &ExportAnswer::keys>
      kFields{};
};

}  // namespace quoris::server
