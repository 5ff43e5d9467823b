// What `quoris status` has found.
#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "tools/status/status.h"

namespace quoris::tools {

struct StatusFindings {
  Health health = Health::healthy;
  std::vector<std::string> problems;
  std::vector<std::string> details;
  std::vector<std::string> advice;  // printed last

  void add(Health level, std::string problem) {
    health = std::max(health, level);
    problems.push_back(std::move(problem));
  }
};

}  // namespace quoris::tools
