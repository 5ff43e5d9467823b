#include "search/results/replies.h"

#include <fmt/format.h>

#include <algorithm>

#include "search/results/request_plan.h"

namespace quoris::search {
namespace {

void write_cell(const Cell& cell, resp::ReplyWriter& reply) {
  if (!cell.has_value()) return reply.null();
  Cell::Digits digits{};
  if (cell.kind != Cell::Kind::list) return reply.bulk(cell.to_text(digits));
  Cell item;
  size_t count = 0;
  for (std::string_view items = cell.bytes; take_cell(items, item);) ++count;
  reply.array(count);
  for (std::string_view items = cell.bytes; take_cell(items, item);) write_cell(item, reply);
}

template <class Visit>
void for_each_shown_cell(const RequestPlan& plan, const CellRow& row, const Visit& visit) {
  const auto is_shown = [&row](const ReplyColumn& one) {
    return row[one.column].kind != Cell::Kind::missing;
  };
  for (const ReplyColumn& column : plan.columns) {
    if (is_shown(column)) visit(column.name, row[column.column]);
  }
  if (!plan.whole_hash) return;
  Cell name;
  Cell value;
  for (auto rest = row[*plan.whole_hash].bytes; take_cell(rest, name) && take_cell(rest, value);) {
    const auto hides = [&](const ReplyColumn& one) {
      return one.name == name.bytes && is_shown(one);
    };
    if (std::ranges::none_of(plan.columns, hides)) visit(name.bytes, value);
  }
}

void write_row_content(const RequestPlan& plan, const CellRow& row, resp::ReplyWriter& reply) {
  size_t count = 0;
  for_each_shown_cell(plan, row, [&count](std::string_view, const Cell&) { ++count; });
  reply.map(count);
  for_each_shown_cell(plan, row, [&reply](std::string_view name, const Cell& value) {
    reply.bulk(name);
    write_cell(value, reply);
  });
}

void write_sort_key(const Cell& cell, resp::ReplyWriter& reply) {
  if (!cell.has_value()) return reply.null();
  reply.bulk(cell.kind == Cell::Kind::number ? fmt::format("#{:.17g}", cell.number)
                                             : fmt::format("${}", cell.bytes));
}

size_t elements_per_row(const Request& request) {
  return (request.kind == RequestKind::search ? 1U : 0U) + (request.plan->shows_score ? 1U : 0U) +
         (request.plan->sort_key ? 1U : 0U) + (request.plan->shows_content ? 1U : 0U);
}

}  // namespace

void write_result_header(const Request& request, uint64_t total, size_t rows,
                         resp::ReplyWriter& reply) {
  if (request.kind == RequestKind::tag_values) return reply.set(rows);
  if (reply.protocol() == resp::Protocol::resp2) {
    reply.array(1 + rows * elements_per_row(request));
    reply.integer(static_cast<int64_t>(total));
    return;
  }
  reply.map(5);
  reply.simple("attributes");
  reply.array(0);
  reply.simple("format");
  reply.simple("STRING");
  reply.simple("results");
  reply.array(rows);
}

void write_result_row(const Request& request, const CellRow& row, resp::ReplyWriter& reply) {
  if (request.kind == RequestKind::tag_values) return write_cell(row[0], reply);
  const bool is_map = reply.protocol() == resp::Protocol::resp3;
  if (is_map) reply.map(elements_per_row(request) + 1);
  if (request.kind == RequestKind::search) {
    if (is_map) reply.simple("id");
    reply.bulk(row[0].bytes);
  }
  if (request.plan->shows_score) {
    if (is_map) reply.simple("score");
    reply.number(row[1].number);
  }
  if (request.plan->sort_key) {
    if (is_map) reply.simple("sortkey");
    write_sort_key(row[*request.plan->sort_key], reply);
  }
  if (request.plan->shows_content) {
    if (is_map) reply.simple("extra_attributes");
    write_row_content(*request.plan, row, reply);
  }
  if (!is_map) return;
  reply.simple("values");
  reply.array(0);
}

void write_result_trailer(const Request& request, uint64_t total, resp::ReplyWriter& reply) {
  if (request.kind == RequestKind::tag_values || reply.protocol() == resp::Protocol::resp2) return;
  reply.simple("total_results");
  reply.integer(static_cast<int64_t>(total));
  reply.simple("warning");
  reply.array(0);
}

}  // namespace quoris::search
