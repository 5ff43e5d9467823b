// dump.rdb, key by key: files of Redis 2.8 and later and of Valkey, as far as their types and
// opcodes are known. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "rdb/hash_templates.h"
#include "rdb/index_data.h"
#include "rdb/value_reader.h"

namespace quoris::rdb {

inline constexpr size_t kFileHeaderBytes = 9;

// Whether bytes begin as such a file does.
[[nodiscard]] bool is_file(std::string_view bytes);

// A key, or a library of functions.
struct FileKey {
  std::string_view library;  // its text; empty: this is a key, with all that follows
  DbIndex db{0};
  std::string_view key;
  int64_t expire_at_ms = -1;  // -1: it stays
  int64_t idle_s = -1;        // -1: not said
  int64_t frequency = -1;     // the same
  Value value;
  uint8_t type = 0;                 // as the file has it (rdb/value_types.h)
  std::string_view bytes_of_value;  // as they stand in the file, without their type
  std::string left_out;             // what the value is, if it can't be taken; empty: it is there
  ByteArena bytes;                  // of the key, or of the library
};

class FileReader {
 public:
  // `file` outlives the reader. REQUIRES: is_file(file).
  explicit FileReader(std::string_view file);

  // The next key or library. False: there is none. Errors name the offset; nothing may be read
  // after one, unless it was for want of bytes and go_on() brings more. Errc::unsupported means
  // that the file is probably sound, so that another copy of it would fail as well.
  [[nodiscard]] Result<bool> next(FileKey& key);

  // How far it is, and behind the end where the file ends: a log of commands may follow.
  [[nodiscard]] size_t offset() const { return file_.size() - reader_.rest().size(); }

  // --- a file that comes in parts ---------------------------------------------------------------

  // So many bytes less than the next key needs, at least, were there; 0: next() had what it needs.
  [[nodiscard]] uint64_t missing() const { return reader_.missing(); }

  // Bytes at the front that are not needed any more.
  [[nodiscard]] size_t done() const { return done_; }

  // Goes on with bytes that begin behind those that are done.
  void go_on(std::string_view bytes);

  // Like next(), but stops in front of the value. The caller reads that, passes all of its bytes
  // to skip(), and then calls go_on().
  [[nodiscard]] Result<bool> next_header(FileKey& key);
  void skip(std::string_view bytes);

  // Definitions stand before the keys, so they are complete at the first key or at the end.
  [[nodiscard]] const IndexData& index_data() const { return index_data_; }

  [[nodiscard]] const HashTemplates& hash_templates() const { return hash_templates_; }

  // Other data of modules that belongs to no key.
  [[nodiscard]] uint64_t notes_of_modules() const { return module_data_; }

  // The names of the first of those modules.
  [[nodiscard]] const std::vector<std::string>& modules_with_data() const { return modules_; }

  // The database that the replication stream behind this snapshot has selected at its start.
  [[nodiscard]] uint64_t stream_database() const { return stream_database_; }

  [[nodiscard]] unsigned version() const { return version_; }

  // The major version of the Redis that wrote the file, or 0 if the file does not say.
  [[nodiscard]] uint64_t major_version() const { return major_version_; }

 private:
  enum class Found : uint8_t { note, note_on_key, key, library, end, damage };

  Result<bool> read_header(FileKey& key);
  Found read_note(uint8_t code, FileKey& key);
  Found read_module_data();
  void note_done();
  [[nodiscard]] bool is_of_valkey() const;
  [[nodiscard]] Error unknown_code(uint8_t code) const;
  [[nodiscard]] Error damage(std::string_view what) const;

  std::string_view file_;
  ByteReader reader_;
  std::string header_;
  uint64_t before_ = 0;     // bytes of the file in front of file_
  size_t good_offset_ = 0;  // where the last key began
  size_t done_ = 0;         // behind the last key
  uint64_t checksum_ = 0;   // of all that is done
  unsigned version_ = 0;
  DbIndex db_{0};
  IndexData index_data_;
  HashTemplates hash_templates_;
  uint64_t module_data_ = 0;
  std::vector<std::string> modules_;
  uint64_t stream_database_ = 0;
  uint64_t major_version_ = 0;
};

}  // namespace quoris::rdb
