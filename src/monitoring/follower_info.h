// The source's side of INFO replication: the journal that followers read.
#pragma once

#include <cstdint>

namespace quoris::server {

class InfoWriter;
struct MonitoringParts;

// Writes the fields from master_replid to those of the backlog.
void write_journal_fields(MonitoringParts& node, uint64_t own_offset, InfoWriter& out);

}  // namespace quoris::server
