// Runs another program to its end. No shell is involved. Blocks.
#pragma once

#include <atomic>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quoris::net {

struct ProgramResult {
  int status = 0;  // 128 + N after signal N
  std::string output;
  std::string errors;  // the end of its standard error
};

// The first word is looked up in $PATH. Another thread may set `is_cancelled` to kill the program.
// Errors: not_found if there is no such program.
[[nodiscard]] Result<ProgramResult> run_program(std::vector<std::string> words,
                                                std::string_view input,
                                                const std::atomic<bool>& is_cancelled);

}  // namespace quoris::net
