// `quoris status`: the health of a node or its cluster, as that node sees it.
#pragma once

#include <cstdint>

#include "tools/common/arguments.h"

namespace quoris::tools {

// The values are the exit status, as for monitoring plugins.
enum class Health : uint8_t { healthy = 0, degraded = 1, unavailable = 2, unknown = 3 };

struct StatusOptions {
  Endpoint server;
};

[[nodiscard]] Syntax status_syntax();
[[nodiscard]] Result<StatusOptions> status_options(const Arguments& arguments);

// The first line that it prints is the verdict.
[[nodiscard]] Health run_status(const Client::Edge& edge, const StatusOptions& options,
                                const LineSink& print);

}  // namespace quoris::tools
