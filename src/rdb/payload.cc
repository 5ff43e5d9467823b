#include "rdb/payload.h"

#include "rdb/byte_reader.h"
#include "rdb/crc64.h"
#include "rdb/file_codes.h"
#include "rdb/value_reader.h"

namespace quoris::rdb {

namespace {

constexpr size_t kChecksum = 8;
constexpr size_t kFooter = 2 + kChecksum;

}  // namespace

void append_footer(std::string& value) {
  value += static_cast<char>(kVersionWritten);
  value += '\0';
  const uint64_t checksum = crc64(value);
  for (unsigned i = 0; i < kChecksum; ++i) value += static_cast<char>(checksum >> (8 * i) & 0xFF);
}

std::optional<std::string_view> value_of(std::string_view payload) {
  if (payload.size() <= kFooter) return std::nullopt;
  const std::string_view covered = payload.substr(0, payload.size() - kChecksum);
  ByteReader footer(payload.substr(payload.size() - kFooter));
  const auto version = footer.little<uint16_t>();
  const auto checksum = footer.little<uint64_t>();
  const bool is_known = version <= kNewestOfRedis || version == kNewestOfValkey;
  if (!is_known || checksum != crc64(covered)) return std::nullopt;
  return payload.substr(0, payload.size() - kFooter);
}

// Each text stands behind the code that dump.rdb has for it.
std::optional<std::vector<std::string>> libraries_in(std::string_view payload, MemoryClaim* claim) {
  std::vector<std::string> texts;
  std::string none;
  append_footer(none);
  if (payload == none) return texts;
  const std::optional<std::string_view> content = value_of(payload);
  if (!content) return std::nullopt;
  ByteReader reader(*content, claim);
  while (!reader.at_end()) {
    ByteArena bytes;
    if (reader.byte() != function) return std::nullopt;
    const std::string_view text = read_string(reader, bytes);
    // A library's text is compiled, kept and saved.
    if (!reader.claim(sizeof(std::string) + 4 * text.size())) return std::nullopt;
    texts.emplace_back(text);
  }
  return texts;
}

}  // namespace quoris::rdb
