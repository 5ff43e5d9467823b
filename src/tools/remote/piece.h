// Pieces: the files of a remote. docs/internals/remote-backups.md has the layout.
//
// A piece is a record (persistence/record_file.h) with the layout's version, the piece's own name,
// and the size and CRC-64 of the payload that follows. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/fields.h"
#include "base/result.h"

namespace quoris::tools::remote {

inline constexpr uint64_t kLayoutVersion = 2;

[[nodiscard]] std::string seal_piece(const std::string& name, std::string_view payload);

// Returns the payload. Errors name the piece: corrupt, also if it is missing; unsupported.
[[nodiscard]] Result<std::string_view> open_piece(const std::string& name,
                                                  const Result<std::string_view>& file);

[[nodiscard]] Error damaged_piece(const std::string& name);

// One zstd frame.
[[nodiscard]] std::string compress(std::string_view bytes);
[[nodiscard]] Result<std::string> decompress(const std::string& name, std::string_view frame);

// The payload of a journal piece is a sequence of these (base/field_codec.h).
struct JournalBlock {
  uint64_t begin = 0;  // offsets in the replication stream
  uint64_t end = 0;
  std::string_view arrivals = {};  // compressed

  static constexpr FieldList<&JournalBlock::begin, &JournalBlock::end, &JournalBlock::arrivals>
      kFields{};
};

struct Arrival {
  int64_t time_ms = 0;
  std::string_view bytes = {};

  static constexpr FieldList<&Arrival::time_ms, &Arrival::bytes> kFields{};
};

}  // namespace quoris::tools::remote
