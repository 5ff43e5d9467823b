// The requests about spools and cuts that nodes send each other.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "base/field_codec.h"
#include "routing/remote_request.h"
#include "server/exec/exports/export_protocol.h"
#include "store/spool/spools.h"

namespace quoris::server {

// The merge and the cuts use connection numbers from here on, which no session has.
inline constexpr uint64_t kSpoolConnections = uint64_t{5} << 60;

// The word of RemoteRequestKind::cut at the sequencer, which replies kCutOrdered. A primary replies
// with the ExportAnswer of `begin`, once it has no locks.
struct CutOrder {
  uint64_t id = 0;  // random, and not 0
  std::optional<ExportRequest> begin = {};

  static constexpr FieldList<&CutOrder::id, &CutOrder::begin> kFields{};
};

inline constexpr std::string_view kCutOrdered = "+";

// Asks the journal's owner for a store::MergedCut.
struct CutQuery {
  uint64_t id = 0;

  static constexpr FieldList<&CutQuery::id> kFields{};
};

// The word of RemoteRequestKind::spool_read. The reply is empty if there is no answer yet.
using SpoolRead = std::variant<store::SpoolQuery, CutQuery>;

template <class Word>
[[nodiscard]] std::string spool_request(RemoteRequestKind kind, const Word& word) {
  RemoteRequestWriter writer(kind, ForwardedCaller("", ""));
  writer.word(encode_fields(word));
  return writer.take();
}

}  // namespace quoris::server
