// Reads an RDB value of any size in parts of about kValuePartBytes.
//
// A collection is cut between its elements, and rdb::read_value() decodes each part as a value
// of its own. Strings and the bits of Bloom filters come as runs of bytes. An element, a JSON
// document and the consumer groups of a stream are never cut.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "rdb/value_reader.h"
#include "tools/keys/byte_input.h"
#include "types/stream/value/stream_value.h"

namespace quoris::tools {

inline constexpr uint64_t kValuePartBytes = uint64_t{1} << 20;

// Either a run of bytes or a decoded value.
struct ValuePart {
  std::string_view bytes = {};
  const rdb::Value* value = nullptr;
};

using PartVisitor = std::function<Status(const ValuePart&)>;

// What is known only at the end of a value.
struct ValueOutline {
  store::Type type = store::Type::string;
  uint64_t size = 0;         // uncompressed; exact for a string
  bool is_whole = true;      // the value is small, and the input still holds all of it
  std::string left_out;      // what the value is, if this release doesn't support it
  std::string bloom_header;  // as BF.SCANDUMP returns it
  std::unique_ptr<store::StreamValue> stream;  // without its entries
};

struct SplitOptions {
  PartVisitor visit = nullptr;
  // Decodes the parts even without a visitor, except for elements that are larger than a part.
  bool validates = false;
  std::function<void(std::string_view)> on_release = nullptr;
};

// Reads the value behind its type byte. Errors, the visitor's included, end up in `input`.
// REQUIRES: input.held() is empty.
[[nodiscard]] ValueOutline split_value(uint8_t rdb_type, ByteInput& input,
                                       const SplitOptions& options);

// REQUIRES: `value` has that type.
[[nodiscard]] std::string json_text_of(const rdb::Value& value);
[[nodiscard]] const store::StreamValue& stream_of(const rdb::Value& value);

}  // namespace quoris::tools
