// DumpReader: an RDB file, key by key, from a file or a connection. Pure.
//
// It holds a small value as a whole, and one part of a large one. A caller that wants a large value
// reads it again with a ValueSplitter, once the outline is known. A hash that refers to a template
// is always held as a whole, and is returned as a plain hash.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "rdb/file_reader.h"
#include "types/loader/value_parts.h"

namespace quoris::loader {

struct DumpKey {
  std::string library{};  // if not empty, this is a library of functions and not a key
  DbIndex db{0};
  std::string name{};
  int64_t expire_at_ms = -1;  // these three are -1 if the file has none
  int64_t idle_s = -1;
  int64_t frequency = -1;
  uint8_t rdb_type = 0;
  std::string_view lacks{};  // names an unsupported part; a literal
  uint64_t value_offset = 0;
  ValueOutline outline{};
  std::string_view bytes{};  // the encoded value if it is whole; valid until the input is used
};

class DumpReader {
 public:
  // Gets the encoded bytes of a large value, before next() returns its key.
  using LargeValueSink = std::function<Status(std::string_view)>;

  // `validates`: see SplitOptions. REQUIRES: `input` outlives this object.
  DumpReader(ByteInput& input, bool validates, LargeValueSink sink = nullptr);
  DumpReader(const DumpReader&) = delete;
  DumpReader& operator=(const DumpReader&) = delete;

  enum class Found : uint8_t {
    key,      // or a library
    end,      // what follows the file is still in the input
    nothing,  // the input waits
  };

  // Errors are final.
  [[nodiscard]] Result<Found> next();

  [[nodiscard]] DumpKey& key() { return key_; }

  // Returns what the file has said about itself so far. REQUIRES: next() has found something.
  [[nodiscard]] const rdb::FileReader& file() const { return *file_; }

 private:
  [[nodiscard]] Found read_next();
  [[nodiscard]] Found read_key_header();
  [[nodiscard]] Found read_template_hash();

  ByteInput& input_;
  SplitOptions options_;
  std::optional<rdb::FileReader> file_;
  std::optional<ValueSplitter> value_;
  DumpKey key_;
  std::string expanded_hash_;
};

}  // namespace quoris::loader
