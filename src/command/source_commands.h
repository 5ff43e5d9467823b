// Translates commands that a Redis has written to its replication stream or append-only file, where
// they can't be run as a client's:
//
// - XADD and XTRIM with `~` arrive as exact trims that still have their LIMIT, which is void.
// - XADD with IDMP or IDMPAUTO arrives with the ID that the source generated, or with `*` if the
//   source recognised a duplicate and added nothing. XADD's handler knows that. The option is
//   dropped, with XCFGSET and XIDMPRECORD, only for a cluster that can't store producers yet.
// - MSETEX arrives only if its condition held. Its keys may belong to different partitions.
//
// Pure. Source: the append-only file of redis-server 8.8.
#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

namespace quoris::command {

struct Translation {
  // To be run in this order; there may be none. The words are views of the original's, or static.
  std::vector<std::vector<std::string_view>> commands = {};
  std::string_view left_out = {};  // what the commands do not preserve, for the user; or empty
};

// Returns nothing if the command can be run as it is, or is malformed.
[[nodiscard]] std::optional<Translation> translate_source_command(
    std::span<const std::string_view> words, bool keeps_producers = true);

}  // namespace quoris::command
