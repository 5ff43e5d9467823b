#include "tools/remote/piece.h"

#include <fmt/format.h>
#include <zstd.h>

#include "base/assert.h"
#include "persistence/record_file.h"
#include "rdb/crc64.h"

namespace quoris::tools::remote {

namespace {

constexpr std::string_view kPieceKind = "piece";

}  // namespace

std::string seal_piece(const std::string& name, std::string_view payload) {
  persistence::Record header;
  header.add("layout", kLayoutVersion);
  header.add("name", name);
  header.add("size", uint64_t{payload.size()});
  header.add("crc64", rdb::crc64(payload));
  return persistence::record_text(kPieceKind, header).append(payload);
}

Error damaged_piece(const std::string& name) { return {Errc::corrupt, name + " is damaged"}; }

Result<std::string_view> open_piece(const std::string& name, const Result<std::string_view>& file) {
  if (!file && file.error().code == Errc::not_found)
    return Error{Errc::corrupt, name + " is missing"};
  if (!file && file.error().code == Errc::unsupported)
    return Error{Errc::unsupported, name + " is archived; let the store bring it back first"};
  if (!file) {
    return Error{Errc::corrupt,
                 fmt::format("{} is truncated or damaged: {}", name, file.error().message)};
  }
  const Error truncated{Errc::corrupt, name + " is truncated"};
  const size_t last_line = file->find("\nchecksum ");
  const size_t end = last_line == std::string::npos ? last_line : file->find('\n', last_line + 1);
  if (end == std::string::npos) return Error{Errc::corrupt, truncated.message + " or damaged"};
  const std::string_view payload = file->substr(end + 1);
  const auto header = persistence::parse_record(kPieceKind, file->substr(0, end + 1));
  uint64_t layout = 0;
  if (!header || !header->get("layout", layout)) return damaged_piece(name);
  if (layout > kLayoutVersion)
    return Error{Errc::unsupported, name + " was written by a later release"};
  const std::string* const own_name = header->find("name");
  uint64_t size = 0;
  uint64_t checksum = 0;
  if (own_name == nullptr || !header->get("size", size) || !header->get("crc64", checksum))
    return damaged_piece(name);
  if (*own_name != name)
    return Error{Errc::corrupt, fmt::format("{} was swapped: it holds {}", name, *own_name)};
  if (payload.size() < size) return truncated;
  if (rdb::crc64(payload) != checksum) return damaged_piece(name);
  return payload;
}

std::string compress(std::string_view bytes) {
  std::string frame(ZSTD_compressBound(bytes.size()), '\0');
  const size_t size =
      ZSTD_compress(frame.data(), frame.size(), bytes.data(), bytes.size(), ZSTD_CLEVEL_DEFAULT);
  QUORIS_ASSERT(ZSTD_isError(size) == 0);
  frame.resize(size);
  return frame;
}

Result<std::string> decompress(const std::string& name, std::string_view frame) {
  constexpr uint64_t kBytesMax = uint64_t{1} << 32;  // zstd's error values are above it
  const uint64_t size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size > kBytesMax) return damaged_piece(name);
  std::string bytes(size, '\0');
  if (ZSTD_decompress(bytes.data(), bytes.size(), frame.data(), frame.size()) != size)
    return damaged_piece(name);
  return bytes;
}

}  // namespace quoris::tools::remote
