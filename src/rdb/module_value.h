// The value of a Redis module in dump.rdb and DUMP: a sequence of tagged items. Pure.
//
// The value's type byte, the module type's id before the items and the end mark behind them are
// not part of this: value_reader and value_writer handle them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/byte_arena.h"
#include "rdb/byte_reader.h"
#include "rdb/stored_string.h"

namespace quoris::rdb {

// The tag in front of each item.
enum class ModuleItem : uint64_t { end, signed_integer, unsigned_integer, single, real, string };

// An item that is missing or of another kind reads as zero or empty, and is_good() is false from
// then on. So a loader checks once after several calls, and before it trusts a count or a size.
class ModuleReader {
 public:
  explicit ModuleReader(ByteReader& reader) : reader_(reader) {}

  [[nodiscard]] uint64_t read_unsigned();
  [[nodiscard]] double read_double();
  // The view is valid as long as this reader.
  [[nodiscard]] std::string_view read_string();
  // The same without decompressing.
  [[nodiscard]] StoredString read_stored_string();
  // Reads the end mark. Returns false if another item or nothing is there.
  [[nodiscard]] bool read_end();

  [[nodiscard]] bool is_good() const { return reader_.is_good(); }

  // For the claims of a loader.
  [[nodiscard]] ByteReader& source() { return reader_; }

 private:
  void expect(ModuleItem item);

  ByteReader& reader_;
  ByteArena decompressed_;
};

class ModuleWriter {
 public:
  explicit ModuleWriter(std::string& out) : out_(out) {}

  void write_unsigned(uint64_t number);
  void write_double(double number);
  void write_string(std::string_view bytes);
  // Writes a string in parts: exactly `size` bytes must follow through append().
  void begin_string(uint64_t size);
  // The same for a string of `size` bytes in LZF form, which takes `packed_size` bytes.
  void begin_compressed_string(uint64_t size, uint64_t packed_size);

  void append(std::string_view bytes) { out_.append(bytes); }

  void write_end();

 private:
  std::string& out_;
};

// The id in front of a module's value holds the name of its type and the version of its encoding.
struct ModuleId {
  std::string name;      // nine characters of A-Z, a-z, 0-9, '-' and '_'
  uint32_t version = 0;  // below 1024
};

[[nodiscard]] ModuleId decode_module_id(uint64_t id);
[[nodiscard]] uint64_t encode_module_id(std::string_view name, uint32_t version);

}  // namespace quoris::rdb
