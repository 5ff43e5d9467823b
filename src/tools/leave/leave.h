// `quoris leave`: takes nodes out of a cluster, one at a time, and waits until they are gone.
//
// It never uses FORCE, so it loses no write acknowledged at QUORUM.
#pragma once

#include <string>
#include <vector>

#include "tools/common/arguments.h"

namespace quoris::tools {

struct LeaveOptions {
  Endpoint server;
  std::vector<std::string> nodes;
  uint64_t patience_us = 0;  // for each node
  bool ignores_missing = false;
};

[[nodiscard]] Syntax leave_syntax();
[[nodiscard]] Result<LeaveOptions> leave_options(const Arguments& arguments);

[[nodiscard]] Status run_leave(const Client::Edge& edge, const LeaveOptions& options,
                               const LineSink& print);

}  // namespace quoris::tools
