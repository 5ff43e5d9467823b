#include "tools/keys/source_key.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "persistence/dump.h"
#include "rdb/file_reader.h"
#include "rdb/value_writer.h"

namespace quoris::tools {

namespace {

// Reads up to the next value, or behind the next library. Returns false at the end of the file.
Result<bool> read_key_header(ByteInput& input, rdb::FileReader& reader, rdb::FileKey& key) {
  for (;;) {
    reader.go_on(input.rest());
    Result<bool> found = reader.next_header(key);
    input.take(reader.done());
    input.release();
    if (found) return found;
    if (!input.grow(reader.missing()))
      return input.is_good() ? found.error() : input.status().error();
  }
}

}  // namespace

Status SourceKey::for_each_part(const PartVisitor& visit) const {
  ByteInput input = outline.is_whole ? ByteInput(bytes) : ByteInput(reopen());
  static_cast<void>(split_value(rdb_type, input, {.visit = visit}));
  return input.status();
}

bool KeySelection::matches(std::string_view key) const {
  const auto is_match = [key](const std::string& pattern) { return glob_match(pattern, key); };
  return patterns.empty() || std::ranges::any_of(patterns, is_match);
}

Result<DumpSummary> read_dump(ByteSource source, const SeekableSource& seek,
                              const KeyVisitor& visit) {
  ByteInput input(std::move(source));
  const std::string_view signature = input.take(rdb::kFileHeaderBytes);
  if (!rdb::is_file(signature)) input.fail("it has no RDB header");
  if (!input.is_good()) return input.status().error();
  rdb::FileReader reader(signature);
  const SplitOptions options{
      .validates = !seek, .on_release = [&reader](std::string_view bytes) { reader.skip(bytes); }};
  DumpSummary summary;
  for (;;) {
    rdb::FileKey header;
    const Result<bool> found = read_key_header(input, reader, header);
    if (!found) return found.error();
    if (!*found) break;
    if (!header.library.empty()) {
      summary.libraries.emplace_back(header.library);
      continue;
    }
    SourceKey key;
    key.db = header.db;
    key.name = header.key;
    key.expire_at_ms = std::max(header.expire_at_ms, store::kNoExpiry);
    key.rdb_type = header.type;
    key.lacks = header.value.lacks;
    key.reopen = [&seek, offset = input.position()] { return seek(offset); };
    key.outline = split_value(key.rdb_type, input, options);
    if (!input.is_good()) return input.status().error();
    if (seek) key.bytes = input.held();
    reader.skip(input.release());
    ++summary.keys;
    if (const Status visited = visit(std::move(key)); !visited) return visited.error();
  }
  summary.bytes = input.position();
  summary.stream_database = reader.stream_database();
  summary.modules = reader.modules_with_data();
  return summary;
}

KeySource keys_of_dump(FileBytes file) {
  return [file](const KeyVisitor& visit) {
    const auto seek = [&file](uint64_t offset) { return file.source(offset); };
    const Result<DumpSummary> read = read_dump(file.source(), seek, visit);
    return read ? ok() : Status(read.error());
  };
}

Status read_entry(DbIndex db, const store::Entry& entry, const KeyVisitor& visit) {
  std::string encoded;
  rdb::append_value(encoded, entry, [](size_t /*count*/) {});
  const FileBytes value{.bytes = std::string_view(encoded).substr(1)};
  ByteInput input(value.bytes);
  SourceKey key;
  key.db = db;
  key.name = entry.key();
  if (entry.has_expiry()) key.expire_at_ms = entry.expire_at_ms();
  key.rdb_type = static_cast<uint8_t>(encoded.front());
  key.reopen = [&value] { return value.source(); };
  key.outline = split_value(key.rdb_type, input, {});
  key.bytes = input.held();
  return input.is_good() ? visit(std::move(key)) : input.status();
}

Status read_keyspace(DbIndex db, store::Keyspace& keys, const KeyVisitor& visit) {
  Status status = ok();
  keys.for_each([&](const store::Entry& entry) {
    if (!store::is_part_version(entry.version())) status = read_entry(db, entry, visit);
    return status.has_value();
  });
  return status;
}

Status read_all_keys(store::Store& store, const KeyVisitor& visit) {
  for (const DbIndex db : store.created()) {
    if (Status done = read_keyspace(db, store.db(db), visit); !done) return done;
  }
  return ok();
}

std::string quote_key(std::string_view name) {
  constexpr size_t kBytesShown = 100;
  return persistence::json_string(name.substr(0, kBytesShown));
}

}  // namespace quoris::tools
