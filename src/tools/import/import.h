// `quoris import`: writes the keys of Redis's files into a running server or cluster.
//
//   quoris import FILE|DIR --to HOST:PORT [--to ...] [--replace] [--user NAME]
//                 [--password WORD]
//
// FILE: dump.rdb, or an appendonly.aof of Redis before 7. DIR: an appendonlydir, or the directory
// in which it stands; inputs.h says how a dump.rdb beside it counts. Any file may be gzipped.
//
// Memory: of a dump.rdb parts of about kPartBytes are held at a time; the keys of a log of commands
// all at once, for later ones change earlier ones.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/env.h"
#include "tools/common/filler.h"
#include "tools/import/inputs.h"

namespace quoris::tools::importing {

inline constexpr uint64_t kPartBytes = uint64_t{512} << 20;

struct Options {
  std::string path;
  Filler::Options filler;
  bool shows_help = false;
};

// `arguments`: behind the word `import`.
[[nodiscard]] Result<Options> parse_options(std::span<const std::string> arguments);

[[nodiscard]] std::string help_text();

// Tells by `print` how far it is, and what could not be taken. Returns true if that was nothing.
[[nodiscard]] Result<bool> run(const Files& files, Rng& rng, const Client::Edge& edge,
                               const Options& options, const LineSink& print);

}  // namespace quoris::tools::importing
