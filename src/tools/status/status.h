// `quoris status`: the health of a node or its cluster, as that node sees it.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "tools/common/client.h"

namespace quoris::tools {

// The values are the exit status, as for monitoring plugins.
enum class Health : uint8_t { healthy = 0, degraded = 1, unavailable = 2, unknown = 3 };

struct StatusOptions {
  Client::Options source;
  bool shows_help = false;
};

[[nodiscard]] Result<StatusOptions> parse_status_options(std::span<const std::string> words);
[[nodiscard]] std::string status_help_text();

// The first line that it prints is the verdict.
[[nodiscard]] Health run_status(const Client::Edge& edge, const StatusOptions& options,
                                const LineSink& print);

}  // namespace quoris::tools
