// A dump.rdb, key by key, as redis-server 7.0 and later read it. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "rdb/dialect.h"

namespace quoris::rdb {

// Appends a key as it stands in a file. The arguments are those of FileWriter::add().
void append_key(std::string& out, std::string_view key, int64_t expire_at_ms,
                std::string_view value);

// Returns the error that FileWriter::fail() has put at the end of these bytes, or an empty string.
[[nodiscard]] std::string_view failure_in(std::string_view last_bytes);

class FileWriter {
 public:
  // `version`: of the server that it is said to come from.
  explicit FileWriter(std::string_view version);

  // Replaces kVersionWritten in the header. REQUIRES: nothing was taken yet.
  void set_rdb_version(unsigned version, Dialect dialect = Dialect::redis);

  // These add an auxiliary field, such as repl-stream-db, and the code of a function library.
  void add_field(std::string_view name, std::string_view value);
  void add_library(std::string_view code);

  // `value`: its type's byte and the bytes behind it, as DUMP has them. `expire_at_ms` -1: it
  // stays. REQUIRES: the keys of a database come together.
  void add(DbIndex db, std::string_view key, int64_t expire_at_ms, std::string_view value);

  // Adds keys from append_key(). The last one may continue in the next call.
  void add_encoded(DbIndex db, std::string_view keys);

  void end();

  // Instead of end(): leaves the file unfinished, so nothing loads it, and appends the reason.
  void fail(std::string_view error);

  // What was written since the last call.
  [[nodiscard]] std::string take();

 private:
  std::string bytes_;
  uint64_t checksum_ = 0;  // of what was taken
  int64_t db_ = -1;        // none yet
};

}  // namespace quoris::rdb
