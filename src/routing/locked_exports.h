// Begins the snapshots of an export while the sequencer has locked all partitions, so that they
// show one moment. It is a query of a transaction, and writes nothing.
// docs/internals/transactions.md, "Exports".
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "server/exec/exports/export_protocol.h"

namespace quoris::store {
class KeyObserver;
}

namespace quoris::server {

class Exports;

// At the sequencer: returns the reply to `begin`, which is empty until all nodes have answered.
[[nodiscard]] std::string begin_locked_export(store::KeyObserver& transaction,
                                              const ExportRequest& begin);

// At a primary: returns nothing if the query is no export's.
[[nodiscard]] std::optional<std::string> answer_export_query(
    Exports& exports, std::span<const PartitionIndex> partitions, std::string_view query);

// At the export's node: returns each partition's answer. Those that the reply lacks are errors.
[[nodiscard]] std::vector<ExportAnswer> locked_export_answers(std::string_view reply,
                                                              size_t partitions);

}  // namespace quoris::server
