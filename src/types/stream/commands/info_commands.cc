// XINFO: a look at streams, groups and consumers.
#include <algorithm>
#include <limits>

#include "command/help.h"
#include "types/stream/commands/idempotence.h"
#include "types/stream/commands/stream_arguments.h"
#include "types/stream/commands/stream_commands.h"
#include "types/stream/value/read_counts.h"

namespace quoris::command {

namespace {

using store::StreamGroup;
using store::StreamId;
using store::StreamValue;

// Entries, and pending ones, that FULL shows without COUNT.
constexpr int64_t kShownUsually = 10;

// Null, and the error is replied, if it isn't there or no stream.
const StreamValue* stream_to_show(DataContext& context) {
  const store::Entry* entry = context.find_for_read(context.key(2));
  if (entry == nullptr) {
    context.reply().error(errors::kNoSuchKey);
    return nullptr;
  }
  return check_type(context, entry, store::Type::stream) ? &store::stream_in(*entry) : nullptr;
}

void reply_field(DataContext& context, std::string_view name, int64_t value) {
  context.reply().bulk(name);
  context.reply().integer(value);
}

void reply_field(DataContext& context, std::string_view name, size_t value) {
  reply_field(context, name, static_cast<int64_t>(value));
}

void reply_field(DataContext& context, std::string_view name, StreamId value) {
  context.reply().bulk(name);
  reply_id(context, value);
}

void reply_field(DataContext& context, std::string_view name, std::optional<int64_t> value) {
  context.reply().bulk(name);
  if (value) return context.reply().integer(*value);
  context.reply().null();
}

std::optional<int64_t> entries_read_of(const StreamGroup& group) {
  if (group.entries_read == StreamGroup::kUnknown) return std::nullopt;
  return group.entries_read;
}

// Clients from before Redis 8.6 may fail on fields that they don't know.
bool shows_idmp(const DataContext& context, const StreamValue& stream) {
  return stream.producers() != nullptr || context.settings().always_shows_idmp;
}

size_t state_fields(const DataContext& context, const StreamValue& stream) {
  return shows_idmp(context, stream) ? 13 : 7;
}

void reply_state(DataContext& context, const StreamValue& stream) {
  reply_field(context, "length", stream.size());
  reply_field(context, "radix-tree-keys", stream.blocks().size());
  reply_field(context, "radix-tree-nodes", stream.radix_nodes());
  reply_field(context, "last-generated-id", stream.state().last_id);
  reply_field(context, "max-deleted-entry-id", stream.state().erased_id);
  reply_field(context, "entries-added", stream.state().added);
  reply_field(context, "recorded-first-entry-id", stream.first_id());
  if (!shows_idmp(context, stream)) return;
  const store::IdmpState idmp = idmp_state_of(context, &stream);
  const store::StreamProducers* producers = stream.producers();
  reply_field(context, "idmp-duration", idmp.config.duration_s);
  reply_field(context, "idmp-maxsize", idmp.config.max_size);
  reply_field(context, "pids-tracked", producers == nullptr ? 0 : producers->producers().size());
  reply_field(context, "iids-tracked", producers == nullptr ? 0 : producers->by_age().size());
  reply_field(context, "iids-added", idmp.added);
  reply_field(context, "iids-duplicates", idmp.duplicates);
}

void reply_edge(DataContext& context, const StreamValue& stream, StreamId id) {
  store::StreamEntry entry;
  stream.find(id, entry) ? reply_entry(context, entry) : context.reply().null();
}

// The pending entries among `ids`, up to `count`; with their consumer unless it is known.
template <class Ids, class IdOf>
void reply_pending_of(DataContext& context, const StreamGroup& group, const Ids& ids,
                      const IdOf& id_of, uint64_t count, bool with_consumer) {
  context.reply().bulk("pending");
  const size_t shown = count == 0 ? ids.size() : std::min<size_t>(count, ids.size());
  context.reply().array(shown);
  size_t left = shown;
  for (auto at = ids.begin(); left > 0; ++at, --left) {
    const StreamId id = id_of(*at);
    const store::StreamPending& pending = group.pending().at(id);
    context.reply().array(with_consumer ? 4 : 3);
    reply_id(context, id);
    if (with_consumer) context.reply().bulk(pending.owner());
    context.reply().integer(pending.visible_delivered_ms());
    context.reply().integer(static_cast<int64_t>(pending.deliveries));
  }
}

void reply_whole_group(DataContext& context, const StreamValue& stream, std::string_view name,
                       const StreamGroup& group, uint64_t count) {
  context.reply().map(7);
  context.reply().bulk("name");
  context.reply().bulk(name);
  reply_field(context, "last-delivered-id", group.last_id);
  reply_field(context, "entries-read", entries_read_of(group));
  reply_field(context, "lag", lag_of(stream, group));
  reply_field(context, "pel-count", group.pending().size());
  const auto first_of = [](const auto& pending) { return pending.first; };
  reply_pending_of(context, group, group.pending(), first_of, count, true);
  context.reply().bulk("consumers");
  context.reply().array(group.visible_consumers());
  for (const auto& [consumer_name, consumer] : group.consumers()) {
    if (consumer.is_hidden()) continue;
    context.reply().map(5);
    context.reply().bulk("name");
    context.reply().bulk(consumer_name);
    reply_field(context, "seen-time", consumer.last_attempt_ms());
    reply_field(context, "active-time", consumer.active_ms);
    reply_field(context, "pel-count", consumer.pending.size());
    const auto itself = [](StreamId id) { return id; };
    reply_pending_of(context, group, consumer.pending, itself, count, false);
  }
}

void reply_whole_stream(DataContext& context, const StreamValue& stream, uint64_t count) {
  context.reply().map(state_fields(context, stream) + 2);
  reply_state(context, stream);
  context.reply().bulk("entries");
  const auto array = context.reply().open();
  size_t replied = 0;
  stream.forward({}, store::kStreamIdMax, [&](const store::StreamEntry& entry) {
    reply_entry(context, entry);
    return ++replied != count;
  });
  context.reply().close_array(array, replied);
  context.reply().bulk("groups");
  context.reply().array(stream.groups().size());
  for (const auto& [name, group] : stream.groups()) {
    reply_whole_group(context, stream, name, group, count);
  }
}

// After a failover, a time may be ahead of this node's clock.
int64_t time_since(DataContext& context, int64_t then_ms) {
  return std::max<int64_t>(context.now_ms() - then_ms, 0);
}

std::string not_of_xinfo(DataContext& context) {
  return errors::bad_subcommand_call(context.argument(1), "XINFO");
}

}  // namespace

void handle_xinfo_stream(DataContext& context) {
  const StreamValue* stream = stream_to_show(context);
  if (stream == nullptr) return;
  const size_t options = context.count() - 3;
  if (options == 0) {
    context.reply().map(state_fields(context, *stream) + 3);
    reply_state(context, *stream);
    reply_field(context, "groups", stream->groups().size());
    context.reply().bulk("first-entry");
    reply_edge(context, *stream, stream->first_id());
    context.reply().bulk("last-entry");
    return reply_edge(context, *stream, stream->last_entry_id());
  }
  const bool is_full = (options == 1 || options == 3) && is(context.argument(3), "FULL") &&
                       (options == 1 || is(context.argument(4), "COUNT"));
  if (!is_full) return context.reply().error(not_of_xinfo(context));
  int64_t count = kShownUsually;
  if (options == 3) {
    const auto wanted = integer_argument(context.argument(5));
    if (!wanted) return context.reply().error(wanted.error());
    if (*wanted >= 0) count = *wanted;
  }
  reply_whole_stream(context, *stream, static_cast<uint64_t>(count));
}

void handle_xinfo_groups(DataContext& context) {
  const StreamValue* stream = stream_to_show(context);
  if (stream == nullptr) return;
  context.reply().array(stream->groups().size());
  for (const auto& [name, group] : stream->groups()) {
    context.reply().map(6);
    context.reply().bulk("name");
    context.reply().bulk(name);
    reply_field(context, "consumers", group.visible_consumers());
    reply_field(context, "pending", group.pending().size());
    reply_field(context, "last-delivered-id", group.last_id);
    reply_field(context, "entries-read", entries_read_of(group));
    reply_field(context, "lag", lag_of(*stream, group));
  }
}

void handle_xinfo_consumers(DataContext& context) {
  const StreamValue* stream = stream_to_show(context);
  if (stream == nullptr) return;
  const StreamGroup* group = stream->find_group(context.argument(3));
  if (group == nullptr) {
    return context.reply().error(errors::no_group(context.argument(3), context.argument(2)));
  }
  context.reply().array(group->visible_consumers());
  for (const auto& [name, consumer] : group->consumers()) {
    if (consumer.is_hidden()) continue;
    context.reply().map(4);
    context.reply().bulk("name");
    context.reply().bulk(name);
    reply_field(context, "pending", consumer.pending.size());
    reply_field(context, "idle", time_since(context, consumer.last_attempt_ms()));
    const bool was_active = consumer.active_ms != store::kNeverActive;
    reply_field(context, "inactive", was_active ? time_since(context, consumer.active_ms) : -1);
  }
}

void handle_xinfo_help(DataContext& context) {
  static constexpr std::string_view kLines[] = {
      "CONSUMERS <key> <groupname>",
      "    The consumers of a group.",
      "GROUPS <key>",
      "    The groups of a stream.",
      "STREAM <key> [FULL [COUNT <count>]",
      "    A stream's length, ids, first and last entry; with FULL also its entries and groups.",
  };
  reply_help(context.reply(), "XINFO", kLines);
}

}  // namespace quoris::command
