// XACK and XPENDING: what consumers were given and have not acknowledged.
#include <algorithm>
#include <vector>

#include "types/stream/commands/stream_arguments.h"
#include "types/stream/commands/stream_commands.h"
#include "types/stream/value/stream_access.h"

namespace quoris::command {

namespace {

using store::StreamGroup;
using store::StreamId;

struct PendingFilter {
  int64_t idle_ms_min = 0;
  uint64_t count = 0;
  StreamId start;
  StreamId end;
  std::optional<std::string_view> consumer;
};

Parsed<PendingFilter> parse_pending_filter(DataContext& context) {
  PendingFilter filter;
  size_t at = 3;
  if (is(context.argument(at), "IDLE")) {
    const auto idle_ms = integer_argument(context.argument(at + 1));
    if (!idle_ms) return idle_ms.error();
    if (context.count() < 8) return std::string(errors::kSyntax);
    filter.idle_ms_min = *idle_ms;
    at += 2;
  }
  const auto count = integer_argument(context.argument(at + 2));
  if (!count) return count.error();
  filter.count = static_cast<uint64_t>(std::max<int64_t>(*count, 0));
  const auto start = interval_start(context.argument(at));
  if (!start) return start.error();
  const auto end = interval_end(context.argument(at + 1));
  if (!end) return end.error();
  filter.start = *start;
  filter.end = *end;
  if (at + 3 < context.count()) filter.consumer = context.argument(at + 3);
  return filter;
}

void reply_pending_summary(DataContext& context, const StreamGroup& group) {
  resp::ReplyWriter& reply = context.reply();
  reply.array(4);
  reply.integer(static_cast<int64_t>(group.pending().size()));
  if (group.pending().empty()) {
    reply.null();
    reply.null();
    return reply.null_array();
  }
  reply_id(context, group.pending().begin()->first);
  reply_id(context, group.pending().rbegin()->first);
  const auto array = reply.open();
  size_t consumers = 0;
  for (const auto& [name, consumer] : group.consumers()) {
    if (consumer.pending.empty() || consumer.is_hidden()) continue;
    reply.array(2);
    reply.bulk(name);
    reply.bulk_integer(static_cast<int64_t>(consumer.pending.size()));
    ++consumers;
  }
  reply.close_array(array, consumers);
}

// Null where the filter names a consumer that is not there.
template <class Visit>
void for_each_pending(const StreamGroup& group, const PendingFilter& filter, Visit&& visit) {
  if (!filter.consumer) {
    for (auto at = group.pending().lower_bound(filter.start); at != group.pending().end(); ++at) {
      if (at->first > filter.end || !visit(at->first, at->second)) return;
    }
    return;
  }
  const store::StreamConsumer* consumer = group.find(*filter.consumer);
  if (consumer == nullptr) return;
  const auto& ids = consumer->pending;
  auto hint = group.pending().end();
  for (auto at = ids.lower_bound(filter.start); at != ids.end(); ++at) {
    if (*at > filter.end || !visit(*at, group.pending_after(hint, *at))) return;
  }
}

void reply_pending(DataContext& context, const StreamGroup& group, const PendingFilter& filter) {
  resp::ReplyWriter& reply = context.reply();
  const auto array = reply.open();
  uint64_t replied = 0;
  for_each_pending(group, filter, [&](StreamId id, const store::StreamPending& pending) {
    if (replied == filter.count) return false;
    context.step();
    const int64_t idle_ms = context.now_ms() - pending.delivered_ms;
    const bool is_released = pending.is_released();
    if (!is_released && filter.idle_ms_min != 0 && idle_ms < filter.idle_ms_min) return true;
    reply.array(4);
    reply_id(context, id);
    reply.bulk(pending.owner());
    reply.integer(is_released ? -1 : std::max<int64_t>(idle_ms, 0));
    reply.integer(static_cast<int64_t>(pending.deliveries));
    ++replied;
    return true;
  });
  reply.close_array(array, replied);
}

}  // namespace

void handle_xack(DataContext& context) {
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_read(key);
  if (!check_type(context, entry, store::Type::stream)) return;
  const StreamGroup* group =
      entry == nullptr ? nullptr : store::stream_in(*entry).find_group(context.argument(2));
  if (group == nullptr) return context.reply().integer(0);
  auto given = stream_id_arguments(context.arguments().subspan(3));
  if (!given) return context.reply().error(given.error());
  std::vector<StreamId>& ids = *given;
  std::ranges::sort(ids);
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  std::erase_if(ids, [group](StreamId id) { return !group->pending().contains(id); });
  if (!ids.empty()) {
    store::StreamRecords records;
    records.in_group(context.argument(2));
    for (const StreamId id : ids) records.settled(id);
    store::change_stream(context.writer(), key, entry, {.records = records, .changes = ids.size()});
  }
  context.reply().integer(static_cast<int64_t>(ids.size()));
}

void handle_xpending(DataContext& context) {
  constexpr size_t kSummaryWords = 3;
  const size_t count = context.count();
  const bool is_summary = count == kSummaryWords;
  if (!is_summary && (count < 6 || count > 9)) return context.reply().error(errors::kSyntax);
  PendingFilter filter;
  if (!is_summary) {
    const auto parsed = parse_pending_filter(context);
    if (!parsed) return context.reply().error(parsed.error());
    filter = *parsed;
  }
  const store::Entry* entry = context.find_for_read(context.key(1));
  if (!check_type(context, entry, store::Type::stream)) return;
  const StreamGroup* group =
      entry == nullptr ? nullptr : store::stream_in(*entry).find_group(context.argument(2));
  if (group == nullptr) {
    return context.reply().error(errors::no_key_or_group(context.argument(1), context.argument(2)));
  }
  if (is_summary) return reply_pending_summary(context, *group);
  reply_pending(context, *group, filter);
}

}  // namespace quoris::command
