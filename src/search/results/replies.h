// The replies of query commands in RESP2 and RESP3, laid out as RediSearch 2.10 does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "resp/reply_writer.h"
#include "search/aggregate/cell.h"
#include "search/index_usage.h"
#include "search/results/partial.h"
#include "search/results/request.h"

namespace quoris::search {

// A reply is its header, `rows` rows, and its trailer.
void write_result_header(const Request& request, uint64_t total, size_t rows,
                         resp::ReplyWriter& reply);
void write_result_row(const Request& request, const CellRow& row, resp::ReplyWriter& reply);
void write_result_trailer(const Request& request, uint64_t total, resp::ReplyWriter& reply);

void write_index_info(const Schema& schema, std::span<const Partial> partials,
                      const IndexUsage& usage, CursorCounts cursors, resp::ReplyWriter& reply);

}  // namespace quoris::search
