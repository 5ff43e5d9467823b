#include "search/results/cursor_table.h"

#include <algorithm>

#include "base/text.h"
#include "search/aggregate/records.h"
#include "search/results/errors.h"
#include "search/results/replies.h"
#include "search/results/request_plan.h"

namespace quoris::search {

Status CursorTable::open(CursorRows rows, const CursorCaller& caller, uint64_t random,
                         resp::ReplyWriter& reply) {
  if (cursors_.size() == kCursorsMax) expire(caller.monotonic_ms);
  if (cursors_.size() == kCursorsMax) return request_errors::make(request_errors::kTooManyCursors);
  // A cursor needs only the columns, whereas a query and its expressions can be large.
  const RequestPlan& plan = *rows.request.plan;
  size_t name_bytes = 0;
  for (const ReplyColumn& column : plan.columns) name_bytes += sizeof column + column.name.size();
  if (!rows.charge.add(name_bytes)) return pipeline_errors::no_memory();
  // Small cursors are never shed, so they must leave memory for small queries.
  constexpr size_t kBytesLeftForQueries = 1 << 20;
  if (rows.count > rows.request.cursor->count && !rows.charge.ask(kBytesLeftForQueries)) {
    return pipeline_errors::no_memory();
  }
  rows.request.plan = std::make_shared<const RequestPlan>(
      RequestPlan{.columns = plan.columns, .whole_hash = plan.whole_hash});

  // Lua prints 14 digits of a number.
  constexpr uint64_t kRandomIds = uint64_t{1} << 46;
  uint64_t id = 1 + random % kRandomIds;
  while (cursors_.contains(id)) ++id;
  Cursor cursor{
      .rows = std::move(rows), .user = std::string(caller.user), .on_shed = caller.on_shed};
  cursor.deadline_ms = caller.monotonic_ms + cursor.rows.request.cursor->idle_ms;
  write_page(cursor, id, cursor.rows.count, reply);
  if (cursor.rows.count > 0) cursors_.emplace(id, std::move(cursor));
  return ok();
}

Status CursorTable::execute(std::span<const std::string_view> words, const Schema& schema,
                            const CursorCaller& caller, resp::ReplyWriter& reply) {
  using request_errors::make;
  if (words.size() < 4) return make(request_errors::kArity, "ft.cursor");
  const bool is_read = equals_ignoring_case(words[1], "READ");
  if (!is_read && !equals_ignoring_case(words[1], "DEL"))
    return make(request_errors::kUnknownArgument, words[1]);
  const bool has_count = is_read && words.size() == 6 && equals_ignoring_case(words[4], "COUNT");
  if (words.size() > 4 && !has_count) return make(request_errors::kUnknownArgument, words[4]);
  const std::optional<uint64_t> count = parse_uint64(has_count ? words[5] : "0");
  if (!count) return make(request_errors::kBadArgument, "COUNT");

  // The user's rights were checked for today's prefixes, and the index may have been replaced.
  const auto is_callers = [&](const Cursor& cursor) {
    const Schema& own = *cursor.rows.request.schema;
    return cursor.user == caller.user && own.name == schema.name && own.prefixes == schema.prefixes;
  };
  const auto found = cursors_.find(parse_uint64(words[3]).value_or(0));
  if (found == cursors_.end() || !is_callers(found->second) ||
      found->second.deadline_ms <= caller.monotonic_ms) {
    return make(is_read ? request_errors::kNoCursorToRead : request_errors::kNoCursorToDelete);
  }
  Cursor& cursor = found->second;
  cursor.is_in_use = true;
  if (is_read) {
    CursorOptions& options = *cursor.rows.request.cursor;
    if (*count > 0) options.count = std::min<size_t>(*count, cursor.rows.count);
    cursor.deadline_ms = caller.monotonic_ms + options.idle_ms;
    write_page(cursor, found->first, std::nullopt, reply);
  } else {
    reply.ok();
  }
  cursor.is_in_use = false;
  if (!is_read || cursor.rows.count == 0) cursors_.erase(found);
  return ok();
}

void CursorTable::expire(int64_t monotonic_ms) {
  std::erase_if(cursors_, [=](const auto& one) { return one.second.deadline_ms <= monotonic_ms; });
}

void CursorTable::for_each_idle(const std::function<void(uint64_t id, size_t bytes)>& visit) const {
  std::vector<std::pair<int64_t, uint64_t>> by_last_use;
  for (const auto& [id, cursor] : cursors_) {
    if (cursor.is_in_use) continue;
    by_last_use.emplace_back(cursor.deadline_ms - cursor.rows.request.cursor->idle_ms, id);
  }
  std::ranges::sort(by_last_use);
  for (const auto& [used_ms, id] : by_last_use) visit(id, cursors_.at(id).rows.charge.bytes());
}

CursorCounts CursorTable::counts(std::string_view index) const {
  CursorCounts found{.of_node = cursors_.size()};
  for (const auto& [id, cursor] : cursors_) {
    if (cursor.rows.request.schema->name == index) ++found.of_index;
  }
  return found;
}

void CursorTable::shed(uint64_t id) {
  const Cursor& cursor = cursors_.at(id);
  if (cursor.on_shed) cursor.on_shed(cursor.rows.charge.bytes());
  cursors_.erase(id);
}

void CursorTable::write_page(Cursor& cursor, uint64_t id, std::optional<size_t> total,
                             resp::ReplyWriter& reply) {
  // A page is written in one step, so it ends early when it has reached this size.
  constexpr size_t kPageBytesMax = 2 << 20;
  CursorRows& rows = cursor.rows;
  const size_t wanted = rows.request.cursor->count;
  const size_t bytes_max = wanted == SIZE_MAX ? SIZE_MAX : kPageBytesMax;
  ByteChain page;
  resp::ReplyWriter writer(page, reply.protocol());
  CellRow row;
  size_t written = 0;
  while (rows.count > 0 && written < wanted && page.size() < bytes_max) {
    std::string& block = rows.blocks[cursor.block];
    std::string_view unread = std::string_view(block).substr(cursor.offset);
    RowRecord record;
    if (take_record(unread, record)) {
      cursor.offset = block.size() - unread.size();
      unpack_row(record.cells, row);
      write_result_row(rows.request, row, writer);
      --rows.count;
      ++written;
    } else {
      rows.charge.resize(rows.charge.bytes() - block.size());
      std::string().swap(block);
      ++cursor.block;
      cursor.offset = 0;
    }
  }
  reply.array(2);
  write_result_header(rows.request, total.value_or(written), written, reply);
  reply.out().splice(std::move(page));
  write_result_trailer(rows.request, total.value_or(written), reply);
  reply.integer(rows.count == 0 ? 0 : static_cast<int64_t>(id));
}

}  // namespace quoris::search
