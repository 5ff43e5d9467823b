#include "rdb/file_writer.h"

#include <fmt/format.h>

#include <utility>

#include "base/assert.h"
#include "rdb/crc64.h"
#include "rdb/file_codes.h"
#include "rdb/payload.h"
#include "rdb/value_writer.h"

namespace quoris::rdb {

namespace {

constexpr std::string_view kFailureField = "quoris-export-failed";

}  // namespace

void append_key(std::string& out, std::string_view key, int64_t expire_at_ms,
                std::string_view value) {
  if (expire_at_ms >= 0) {
    out += static_cast<char>(expiry_ms);
    append_little(out, static_cast<uint64_t>(expire_at_ms), sizeof expire_at_ms);
  }
  out += value.front();
  append_string(out, key);
  out += value.substr(1);
}

std::string_view failure_in(std::string_view last_bytes) {
  const size_t field = last_bytes.rfind(kFailureField);
  if (field == std::string_view::npos) return {};
  const std::string_view encoded = last_bytes.substr(field + kFailureField.size());
  // The length of an error takes one or two bytes.
  for (size_t prefix = 1; prefix <= 2 && prefix < encoded.size(); ++prefix) {
    std::string length;
    append_length(length, encoded.size() - prefix);
    if (length == encoded.substr(0, prefix)) return encoded.substr(prefix);
  }
  return {};
}

FileWriter::FileWriter(std::string_view version) : bytes_("REDIS0010") {
  static_assert(kVersionWritten == 10);
  add_field("redis-ver", version);
  add_field("redis-bits", "64");
}

void FileWriter::add_field(std::string_view name, std::string_view value) {
  bytes_ += static_cast<char>(about_the_file);
  append_string(bytes_, name);
  append_string(bytes_, value);
}

void FileWriter::add_library(std::string_view code) {
  bytes_ += static_cast<char>(function);
  append_string(bytes_, code);
}

void FileWriter::set_rdb_version(unsigned version, Dialect dialect) {
  QUORIS_ASSERT(checksum_ == 0);
  const bool needs_valkey = is_valkey(dialect) && version > kVersionWritten;
  const std::string header = needs_valkey ? "VALKEY080" : fmt::format("REDIS{:04}", version);
  bytes_.replace(0, header.size(), header);
}

void FileWriter::add(DbIndex db, std::string_view key, int64_t expire_at_ms,
                     std::string_view value) {
  add_encoded(db, {});
  append_key(bytes_, key, expire_at_ms, value);
}

void FileWriter::add_encoded(DbIndex db, std::string_view keys) {
  if (db_ != raw(db)) {
    db_ = raw(db);
    bytes_ += static_cast<char>(database);
    append_length(bytes_, raw(db));
  }
  bytes_ += keys;
}

void FileWriter::fail(std::string_view error) { add_field(kFailureField, error); }

void FileWriter::end() {
  bytes_ += static_cast<char>(end_of_file);
  append_little(bytes_, crc64(bytes_, checksum_), sizeof checksum_);
}

std::string FileWriter::take() {
  checksum_ = crc64(bytes_, checksum_);
  return std::exchange(bytes_, {});
}

}  // namespace quoris::rdb
