#include "rdb/file_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "base/text.h"
#include "rdb/crc64.h"
#include "rdb/file_codes.h"
#include "rdb/left_out.h"
#include "rdb/module_value.h"
#include "rdb/payload.h"

namespace quoris::rdb {

namespace {

constexpr std::string_view kRedis = "REDIS";
constexpr std::string_view kValkey = "VALKEY";
constexpr size_t kModuleNamesMax = 100;
constexpr unsigned kFirstWithChecksum = 5;

// The modules of Redis Stack write a count of zero into every file, even if they were never used.
bool is_empty_module_record(std::string_view record) {
  ByteReader reader(record);
  static_cast<void>(ModuleReader(reader).read_unsigned());  // before or after the keys
  while (reader.is_good()) {
    const auto item = static_cast<ModuleItem>(read_length(reader));
    if (item == ModuleItem::end) return true;
    if (item != ModuleItem::unsigned_integer || read_length(reader) != 0) break;
  }
  return false;
}

}  // namespace

bool is_file(std::string_view bytes) {
  return bytes.size() >= kFileHeaderBytes &&
         (bytes.starts_with(kRedis) || bytes.starts_with(kValkey));
}

FileReader::FileReader(std::string_view file)
    : file_(file), reader_(file), header_(reader_.take(kFileHeaderBytes)) {
  const size_t name = file.starts_with(kValkey) ? kValkey.size() : kRedis.size();
  std::string_view digits = std::string_view(header_).substr(name);
  digits.remove_prefix(std::min(digits.find_first_not_of('0'), digits.size()));
  const auto version = parse_uint64(digits);
  version_ = static_cast<unsigned>(version.value_or(0));
  note_done();
}

bool FileReader::is_of_valkey() const { return header_.starts_with(kValkey); }

void FileReader::go_on(std::string_view bytes) {
  before_ += std::exchange(done_, 0);
  file_ = bytes;
  reader_ = ByteReader(bytes);
}

void FileReader::note_done() {
  const size_t end = offset();
  checksum_ = crc64(file_.substr(done_, end - done_), checksum_);
  done_ = end;
}

void FileReader::skip(std::string_view bytes) {
  checksum_ = crc64(bytes, checksum_);
  before_ += bytes.size();
}

Result<bool> FileReader::next_header(FileKey& key) {
  Result<bool> found = read_header(key);
  if (found) note_done();
  return found;
}

Result<bool> FileReader::next(FileKey& key) {
  Result<bool> found = read_header(key);
  if (!found || !*found || !key.library.empty()) return found;
  const size_t value_at = offset();
  const Verdict verdict = read_value(key.type, reader_, key.value);
  if (verdict == Verdict::unsupported) {
    key.left_out = leave_out(key.type, reader_);
    if (key.left_out.empty()) return damage(fmt::format("unknown value type {}", key.type));
  }
  if (verdict == Verdict::damaged || !reader_.is_good()) return damage("it is damaged");
  key.bytes_of_value = file_.substr(value_at, offset() - value_at);
  note_done();
  return true;
}

Result<bool> FileReader::read_header(FileKey& key) {
  key.library = {};
  if (version_ == 0) return damage("its header has no version");
  while (true) {
    if (hash_templates_.is_over_limit()) {
      return Error{Errc::unsupported, fmt::format("its hash templates take more than {} MB",
                                                  HashTemplates::kMemoryMax >> 20)};
    }
    good_offset_ = offset();
    const uint8_t code = reader_.byte();
    if (!reader_.is_good()) return damage("it is truncated");
    switch (read_note(code, key)) {
      case Found::note:
        note_done();
        continue;
      case Found::note_on_key:
        continue;
      case Found::library:
        note_done();
        return true;
      case Found::end:
        note_done();
        return false;
      case Found::damage:
        return damage("it is damaged");
      case Found::key:
        break;
    }
    if (!is_known_type(code, is_of_valkey())) return unknown_code(code);
    key.db = db_;
    key.key = read_string(reader_, key.bytes);
    key.type = code;
    if (!reader_.is_good()) return damage("it is damaged");
    return true;
  }
}

// What is no value: about the next key, or about the file.
FileReader::Found FileReader::read_note(uint8_t code, FileKey& key) {
  ByteArena unused;
  const auto about_key = [this] { return reader_.is_good() ? Found::note_on_key : Found::damage; };
  switch (code) {
    case expiry_ms:
      key.expire_at_ms = reader_.little<int64_t>();
      return about_key();
    case expiry_s:
      key.expire_at_ms = int64_t{reader_.little<int32_t>()} * 1000;
      return about_key();
    case idle_time:
      key.idle_s = static_cast<int64_t>(read_length(reader_));
      return about_key();
    case frequency:
      key.frequency = reader_.byte();
      return about_key();
    case database: {
      const uint64_t db = read_length(reader_);
      if (db >= std::numeric_limits<uint16_t>::max()) return Found::damage;
      db_ = DbIndex{static_cast<uint16_t>(db)};
      break;
    }
    case table_sizes:
      static_cast<void>(read_length(reader_));
      static_cast<void>(read_length(reader_));
      break;
    case key_metadata:
      if (is_of_valkey()) return Found::key;
      if (!skip_key_metadata(reader_)) return Found::damage;
      key.value.lacks = "a module's key metadata";
      return Found::note_on_key;
    case key_blessed:
      if (is_of_valkey()) return Found::key;
      key.value.lacks = "a key's protection from eviction (BLESS)";
      return Found::note_on_key;
    case template_of_hashes:
      if (is_of_valkey()) return Found::key;
      hash_templates_.add(reader_);
      break;
    case slot_info:
      for (int i = 0; i < 3; ++i) static_cast<void>(read_length(reader_));
      break;
    case about_the_file: {
      const std::string_view name = read_string(reader_, unused);
      const std::string_view value = read_string(reader_, unused);
      if (name == "repl-stream-db") stream_database_ = parse_uint64(value).value_or(0);
      if (name == kCatalogField) index_data_.catalog = value;
      if (name == "redis-ver") {
        major_version_ = parse_uint64(value.substr(0, value.find('.'))).value_or(0);
      }
      break;
    }
    case function:
      key.library = read_string(reader_, key.bytes);
      return reader_.is_good() && !key.library.empty() ? Found::library : Found::damage;
    case module_data:
      return read_module_data();
    case end_of_file: {
      if (version_ < kFirstWithChecksum) return Found::end;
      const std::string_view rest = file_.substr(done_, offset() - done_);
      const auto checksum = reader_.little<uint64_t>();
      // 0: the file was written without one.
      const bool is_right = checksum == 0 || checksum == crc64(rest, checksum_);
      return reader_.is_good() && is_right ? Found::end : Found::damage;
    }
    default:
      return Found::key;
  }
  return reader_.is_good() ? Found::note : Found::damage;
}

FileReader::Found FileReader::read_module_data() {
  ModuleId id = decode_module_id(read_length(reader_));
  const std::string_view record = reader_.rest();
  if (!skip_module_data(reader_) || !reader_.is_good()) return Found::damage;
  if (is_empty_module_record(record)) return Found::note;
  if (id.name == kSearchModuleType && index_data_.module_items.empty()) {
    index_data_.module_items = record.substr(0, record.size() - reader_.rest().size());
    index_data_.module_version = id.version;
  } else if (++module_data_ <= kModuleNamesMax) {
    modules_.push_back(std::move(id.name));
  }
  return Found::note;
}

Error FileReader::unknown_code(uint8_t code) const {
  const std::string what = describe_unknown_code(code, is_of_valkey());
  if (version_ <= kVersionOfRedis88) return damage("it is damaged, or has " + what);
  return {Errc::unsupported,
          fmt::format("it has RDB version {}, and this release can't skip {}, at byte {}", version_,
                      what, before_ + good_offset_)};
}

Error FileReader::damage(std::string_view what) const {
  return {Errc::corrupt, fmt::format("{}, at byte {}", what, before_ + good_offset_)};
}

}  // namespace quoris::rdb
