#include "rdb/hash_templates.h"

#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/ids.h"
#include "rdb/compact_blocks.h"
#include "rdb/value_reader.h"
#include "rdb/value_writer.h"

namespace quoris::rdb {

namespace {

void pass_strings(ByteReader& reader, uint64_t count) {
  ByteArena unused;
  for (; count > 0 && reader.is_good(); --count) {
    static_cast<void>(read_stored_string(reader, unused));
  }
}

std::string_view bytes_read_since(std::string_view earlier_rest, const ByteReader& reader) {
  return earlier_rest.substr(0, earlier_rest.size() - reader.rest().size());
}

uint64_t read_id_in_listpack(ByteReader& reader) {
  ByteArena bytes;
  std::optional<store::StringView> first;
  const bool is_sound = visit_listpack(read_string(reader, bytes), [&first](const auto& element) {
    if (!first) first = element;
  });
  if (!is_sound || !first || !first->is_integer) reader.fail();
  return first ? static_cast<uint64_t>(first->integer) : 0;
}

}  // namespace

void HashTemplates::add(ByteReader& reader) {
  constexpr size_t kNodeBytes = 96;
  const uint64_t id = read_length(reader);
  const std::string_view start = reader.rest();
  pass_strings(reader, read_length(reader));
  if (!reader.is_good()) return;
  const std::string_view fields = bytes_read_since(start, reader);
  if (!fields_.try_emplace(id, fields).second) return reader.fail();
  memory_ += kNodeBytes + fields.size();
}

std::string HashTemplates::expand(ValueType type, ByteReader& reader) const {
  QUORIS_ASSERT(refers_to_template(type));
  const bool is_listpack = type == ValueType::hash_template_listpack;
  std::string_view start = reader.rest();
  const auto found = fields_.find(is_listpack ? read_id_in_listpack(reader) : read_length(reader));
  if (found == fields_.end()) reader.fail();
  if (!reader.is_good()) return {};
  if (!is_listpack) {
    start = reader.rest();
    ByteReader fields(found->second);
    pass_strings(reader, read_length(fields));
    if (!reader.is_good()) return {};
  }
  // This is the form of a payload whose fields are strings.
  const std::string whole = ('\1' + found->second).append(bytes_read_since(start, reader));
  const ValueType form = is_listpack ? ValueType::hash_compact_listpack : ValueType::hash_compact;
  ByteReader whole_reader(whole);
  Value value;
  if (read_value(raw(form), whole_reader, value) != Verdict::good) reader.fail();
  std::string plain;
  append_length(plain, value.elements.size() / 2);
  for (const std::string_view element : value.elements) append_string(plain, element);
  return plain;
}

}  // namespace quoris::rdb
