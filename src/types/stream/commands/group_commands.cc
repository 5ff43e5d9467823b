// XGROUP: consumer groups come, go and are moved.
#include "command/help.h"
#include "types/stream/commands/stream_arguments.h"
#include "types/stream/commands/stream_commands.h"
#include "types/stream/value/read_counts.h"
#include "types/stream/value/stream_access.h"

namespace quoris::command {

namespace {

using store::StreamGroup;
using store::StreamId;
using store::StreamRecords;

struct GroupOptions {
  bool makes_stream = false;
  int64_t entries_read = StreamGroup::kUnknown;

  // A group can't have read more entries than were ever added. `entry` is null for a new stream.
  [[nodiscard]] int64_t entries_read_in(const store::Entry* entry) const {
    const uint64_t added = entry == nullptr ? 0 : store::stream_in(*entry).state().added;
    return store::capped_read_count(entries_read, added);
  }
};

std::string not_of_xgroup(DataContext& context) {
  return errors::bad_subcommand_call(context.argument(1), "XGROUP");
}

// The options of CREATE and SETID, behind the id.
Parsed<GroupOptions> parse_group_options(DataContext& context, bool is_create) {
  GroupOptions options;
  for (size_t i = 5; i < context.count(); ++i) {
    if (is_create && is(context.argument(i), "MKSTREAM")) {
      options.makes_stream = true;
    } else if (is(context.argument(i), "ENTRIESREAD") && i + 1 < context.count()) {
      const auto read = integer_argument(context.argument(++i));
      if (!read) return read.error();
      if (*read < StreamGroup::kUnknown) return std::string(errors::kBadEntriesRead);
      options.entries_read = *read;
    } else {
      return not_of_xgroup(context);
    }
  }
  return options;
}

// "$": the last one of the stream.
Parsed<StreamId> group_id_argument(std::string_view word, const store::StreamValue* stream,
                                   bool may_be_edge) {
  if (word == "$") return stream == nullptr ? StreamId{} : stream->state().last_id;
  return may_be_edge ? stream_edge_argument(word, 0) : stream_id_argument(word);
}

// Null if an error was replied: it isn't there, or no stream.
store::Entry* stream_or_error(DataContext& context) {
  store::Entry* entry = context.find_for_write(context.key(2));
  if (!check_type(context, entry, store::Type::stream)) return nullptr;
  if (entry == nullptr) context.reply().error(errors::kGroupWithoutKey);
  return entry;
}

// The same for a group that has to be there.
store::Entry* stream_with_group_or_error(DataContext& context) {
  store::Entry* entry = stream_or_error(context);
  if (entry == nullptr) return nullptr;
  const std::string_view group = context.argument(3);
  if (store::stream_in(*entry).find_group(group) != nullptr) return entry;
  context.reply().error(errors::no_group(group, context.argument(2)));
  return nullptr;
}

const StreamGroup& group_in(DataContext& context, const store::Entry& entry) {
  return *store::stream_in(entry).find_group(context.argument(3));
}

}  // namespace

void handle_xgroup_create(DataContext& context) {
  constexpr size_t kWordsMax = 8;
  const auto options = parse_group_options(context, true);
  if (!options) return context.reply().error(options.error());
  const store::HashedKey key = context.key(2);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::stream)) return;
  if (entry == nullptr && !options->makes_stream) {
    return context.reply().error(errors::kGroupWithoutKey);
  }
  if (context.count() > kWordsMax) return context.reply().error(not_of_xgroup(context));
  const store::StreamValue* stream = stream_of(entry);
  const auto id = group_id_argument(context.argument(4), stream, false);
  if (!id) return context.reply().error(id.error());
  if (stream != nullptr && stream->find_group(context.argument(3)) != nullptr) {
    return context.reply().error(errors::kGroupExists);
  }
  StreamRecords records;
  records.group(context.argument(3), *id, options->entries_read_in(entry));
  store::change_stream(context.writer(), key, entry,
                       {.records = records, .event = "xgroup-create"});
  context.reply().ok();
}

void handle_xgroup_setid(DataContext& context) {
  const auto options = parse_group_options(context, false);
  if (!options) return context.reply().error(options.error());
  store::Entry* entry = stream_with_group_or_error(context);
  if (entry == nullptr) return;
  const bool has_all = context.count() == 5 || context.count() == 7;
  if (!has_all) return context.reply().error(not_of_xgroup(context));
  const auto id = group_id_argument(context.argument(4), stream_of(entry), true);
  if (!id) return context.reply().error(id.error());
  StreamRecords records;
  records.group(context.argument(3), *id, options->entries_read_in(entry));
  store::change_stream(context.writer(), context.key(2), entry,
                       {.records = records, .event = "xgroup-setid"});
  context.reply().ok();
}

void handle_xgroup_destroy(DataContext& context) {
  store::Entry* entry = stream_or_error(context);
  if (entry == nullptr) return;
  if (store::stream_in(*entry).find_group(context.argument(3)) == nullptr) {
    return context.reply().integer(0);
  }
  StreamRecords records;
  records.no_group(context.argument(3));
  store::change_stream(context.writer(), context.key(2), entry,
                       {.records = records, .event = "xgroup-destroy", .wakes = true});
  context.reply().integer(1);
}

void handle_xgroup_createconsumer(DataContext& context) {
  store::Entry* entry = stream_with_group_or_error(context);
  if (entry == nullptr) return;
  const std::string_view name = context.argument(4);
  if (group_in(context, *entry).find(name) != nullptr) return context.reply().integer(0);
  StreamRecords records;
  records.in_group(context.argument(3));
  record_sighting(context, group_in(context, *entry), name, records);
  store::change_stream(context.writer(), context.key(2), entry,
                       {.records = records, .event = "xgroup-createconsumer"});
  context.reply().integer(1);
}

void handle_xgroup_delconsumer(DataContext& context) {
  store::Entry* entry = stream_with_group_or_error(context);
  if (entry == nullptr) return;
  const std::string_view name = context.argument(4);
  const store::StreamConsumer* consumer = group_in(context, *entry).find(name);
  if (consumer == nullptr) return context.reply().integer(0);
  const size_t pending = consumer->pending.size();
  StreamRecords records;
  records.in_group(context.argument(3));
  records.no_consumer(name);
  store::change_stream(context.writer(), context.key(2), entry,
                       {.records = records, .event = "xgroup-delconsumer"});
  context.reply().integer(static_cast<int64_t>(pending));
}

void handle_xgroup_help(DataContext& context) {
  static constexpr std::string_view kLines[] = {
      "CREATE <key> <groupname> <id|$> [option]",
      "    Creates a group that reads the entries after this id; $ is the last id. Options:",
      "    * MKSTREAM",
      "      Creates the stream too, if it doesn't exist.",
      "    * ENTRIESREAD entries_read",
      "      Sets how many entries the group has read.",
      "CREATECONSUMER <key> <groupname> <consumer>",
      "    Creates a consumer.",
      "DELCONSUMER <key> <groupname> <consumer>",
      "    Removes a consumer and its pending entries.",
      "DESTROY <key> <groupname>",
      "    Removes a group.",
      "SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
      "    Sets the id after which the group continues reading.",
  };
  reply_help(context.reply(), "XGROUP", kLines);
}

}  // namespace quoris::command
