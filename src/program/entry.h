// What the main functions of quoris and quoris-sim share.
#pragma once

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <string>
#include <string_view>
#include <vector>

namespace quoris::program {

// Returns a function that prints one line and flushes it.
inline auto print_to(std::FILE* file) {
  return [file](std::string_view text) {
    std::fwrite(text.data(), 1, text.size(), file);
    std::fputc('\n', file);
    std::fflush(file);
  };
}

// Calls `run` with the arguments after the program's name, and returns the exit status.
inline int enter(int argc, char** argv, int (*run)(const std::vector<std::string>&)) {
  try {
    return run(std::vector<std::string>(argv + std::min(argc, 1), argv + argc));
  } catch (const std::exception& failure) {
    std::fprintf(stderr, "quoris: %s\n", failure.what());
    return EXIT_FAILURE;
  }
}

}  // namespace quoris::program
