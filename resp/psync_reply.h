// The line with which a source accepts PSYNC. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/text.h"

namespace quoris::resp {

struct PsyncReply {
  bool is_full = false;  // a snapshot follows
  std::string id;        // empty: unchanged
  uint64_t offset = 0;   // of the snapshot
};

// Returns nothing for an error or a malformed line.
[[nodiscard]] inline std::optional<PsyncReply> parse_psync_reply(std::string_view line) {
  constexpr size_t kReplyBytesMax = 256;
  const auto words = split_arguments(line);
  if (!words || words->empty() || line.size() > kReplyBytesMax) return std::nullopt;
  if (words->front() == "+CONTINUE") return PsyncReply{.id = words->size() > 1 ? (*words)[1] : ""};
  if (words->front() != "+FULLRESYNC" || words->size() != 3) return std::nullopt;
  const std::optional<uint64_t> offset = parse_uint64((*words)[2]);
  if (!offset) return std::nullopt;
  return PsyncReply{.is_full = true, .id = (*words)[1], .offset = *offset};
}

}  // namespace quoris::resp
