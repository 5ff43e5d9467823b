// A dump over a connection: any bytes, cut anywhere, are keys or a clear error.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "rdb/file_stream.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using quoris::rdb::FileStream;
  if (size == 0) return 0;
  const size_t part = size_t{data[0]} + 1;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  FileStream stream(uint64_t{1} << 20);
  for (size_t at = 0; at < bytes.size(); at += part) {
    stream.add(bytes.substr(at, part));
    while (true) {
      quoris::rdb::FileKey key;
      const auto found = stream.next(key, at + part >= bytes.size());
      if (!found) {
        QUORIS_ASSERT(!found.error().message.empty());
        return 0;
      }
      if (*found == FileStream::Found::end) return 0;
      if (*found == FileStream::Found::nothing) break;
    }
  }
  return 0;
}
