#include "rdb/payload.h"

#include "rdb/byte_reader.h"
#include "rdb/crc64.h"
#include "rdb/file_codes.h"
#include "rdb/left_out.h"
#include "rdb/value_reader.h"

namespace quoris::rdb {

namespace {

constexpr size_t kChecksum = 8;
constexpr size_t kFooter = 2 + kChecksum;

}  // namespace

void append_footer(std::string& value, unsigned version) {
  value += static_cast<char>(version);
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
  const bool is_of_valkey = version >= kFirstVersionOfValkey;
  // Redis 8.10 replicates HIMPORT as a RESTORE without a checksum.
  const bool is_omitted = checksum == 0 && version > kVersionOfRedis88 && !is_of_valkey;
  if (!is_omitted && checksum != crc64(covered)) return std::nullopt;
  const auto type = static_cast<uint8_t>(payload.front());
  if (is_of_valkey && type != function && !is_known_type(type, true)) return std::nullopt;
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
