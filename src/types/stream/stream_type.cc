// Streams as a record type. Their records are idempotent, and they have no small form.
#include <array>
#include <memory>

#include "types/stream/change_commands.h"
#include "types/stream/commands/stream_arguments.h"
#include "types/stream/commands/stream_commands.h"
#include "types/stream/rdb_format.h"
#include "types/stream/rdb_parts.h"
#include "types/stream/restore_commands.h"
#include "types/stream/value/stream_access.h"
#include "types/type_module.h"

namespace quoris::types::stream {

namespace {

using rdb::ValueType;

constexpr std::array kRdbTypes = {ValueType::stream, ValueType::stream_2, ValueType::stream_3,
                                  ValueType::stream_4, ValueType::stream_5};

std::unique_ptr<store::RecordValue> create() { return std::make_unique<store::StreamValue>(); }

bool load(ValueType type, rdb::ByteReader& in, Breath& breath, store::RecordContent& out) {
  out.large = rdb::read_stream(type, in, breath);
  return out.large != nullptr;
}

ValueType rdb_type_of(const store::Entry& entry) {
  return rdb::stream_type_of(store::stream_in(entry));
}

void save(const store::Entry& entry, std::string& out, const rdb::SaveStep& step,
          rdb::Dialect dialect) {
  rdb::append_stream(out, store::stream_in(entry), step, dialect);
}

bool is_ambiguous(const store::Entry& entry) {
  return rdb::has_ambiguous_string(store::stream_in(entry));
}

void render_stream(const store::Entry& entry, Breath& breath, CommandSink& out) {
  const store::StreamValue& stream = store::stream_in(entry);
  const auto commands = begin_stream_commands(entry.key(), stream, out);
  stream.forward(store::kNoStreamId, store::kStreamIdMax, [&](const store::StreamEntry& one) {
    breath.work(one.fields);
    commands->add(one);
    return true;
  });
  commands->finish();
}

bool has_unread(const store::Entry& entry, std::string_view name, uint64_t count) {
  const store::StreamValue& stream = store::stream_in(entry);
  const store::StreamGroup* const group = stream.find_group(name);
  if (group == nullptr || stream.size() < count || group->last_id >= stream.last_entry_id()) {
    return false;
  }
  if (count <= 1) return true;
  stream.forward(store::next_id(group->last_id), store::kStreamIdMax,
                 [&count](const store::StreamEntry& /*unread*/) { return --count > 0; });
  return count == 0;
}

bool has_element_after(const store::Entry& entry, std::string_view word) {
  const store::StreamValue& stream = store::stream_in(entry);
  if (stream.size() == 0 || word == "$") return false;
  if (word == "+") return true;
  const auto id = command::stream_id_argument(word);
  return id && *id < stream.last_entry_id();
}

constexpr TypeModule kStreamModule = {
    .info = {.type = store::Type::stream,
             .name = "stream",
             .encoding_name = "stream",
             .event_class = store::EventClass::stream,
             .format = store::DataFormat::streams,
             .has_waiters = true,
             .has_unread = &has_unread,
             .has_element_after = &has_element_after,
             .create = &create,
             .are_records = &store::are_records,
             .render_value = &render_stream,
             .render_change = &write_stream_change},
    .commands = {.rows = &command::stream_command_rows,
                 .translate = &command::translate_stream_command},
    .rdb = {.native = {.types = kRdbTypes,
                       .load = &load,
                       .type_of = &rdb_type_of,
                       .save = &save,
                       .is_ambiguous = &is_ambiguous},
            .begin_encoding = &rdb::begin_stream},
    .http = {.command = "XRANGE", .arguments = {"-", "+"}},
};

}  // namespace

const TypeModule& type_module() { return kStreamModule; }

}  // namespace quoris::types::stream
