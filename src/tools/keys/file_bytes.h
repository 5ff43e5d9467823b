// Files as sources of bytes that can be read again from any offset.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "types/loader/byte_input.h"

namespace quoris::tools {

using loader::ByteInput;
using loader::ByteSource;

// Returns a source that starts at this offset of a file. It invalidates the previous one.
using SeekableSource = std::function<ByteSource(uint64_t offset)>;

// A memory-mapped file, or a part of one.
struct FileBytes {
  std::string_view bytes;
  // Removes these bytes from the resident set. They stay readable.
  void (*page_out)(std::string_view) = nullptr;

  [[nodiscard]] ByteSource source(uint64_t offset = 0) const;
};

// Makes a sequential file seekable. Seeking backwards opens it again.
[[nodiscard]] SeekableSource make_seekable(std::function<ByteSource()> open);

}  // namespace quoris::tools
