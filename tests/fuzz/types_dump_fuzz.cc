// A dump over a connection: any bytes, cut anywhere, are keys or a clear error.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/assert.h"
#include "types/loader/dump_reader.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using quoris::loader::DumpReader;
  if (size == 0) return 0;
  const size_t part = size_t{data[0]} + 1;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  quoris::loader::ByteInput input(uint64_t{1} << 20);
  DumpReader reader(input, true);
  for (size_t at = 0; at < bytes.size(); at += part) {
    input.add(bytes.substr(at, part), at + part >= bytes.size());
    while (true) {
      const auto found = reader.next();
      if (!found) {
        QUORIS_ASSERT(!found.error().message.empty());
        return 0;
      }
      if (*found == DumpReader::Found::end) return 0;
      if (*found == DumpReader::Found::nothing) break;
    }
    QUORIS_ASSERT(input.is_waiting());
  }
  return 0;
}
