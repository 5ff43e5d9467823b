// The Transactions section of INFO: transactions across partitions on this node.
#pragma once

#include "server/stats/info_writer.h"

namespace quoris::server {

struct Modules;

void write_transactions_section(Modules& node, InfoWriter& out);

}  // namespace quoris::server
