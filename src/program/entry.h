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
    const std::string line = std::string(text) + '\n';  // one call, because threads share the file
    std::fwrite(line.data(), 1, line.size(), file);
    std::fflush(file);
  };
}

// Returns the arguments after the program's name.
inline std::vector<std::string> arguments_of(int argc, char** argv) {
  return {argv + std::min(argc, 1), argv + argc};
}

// Returns the exit status of `run`. If it throws, prints the message and returns a failure.
template <class Run>
int run_catching(const Run& run) {
  try {
    return run();
  } catch (const std::exception& failure) {
    std::fprintf(stderr, "quoris: %s\n", failure.what());
    return EXIT_FAILURE;
  }
}

}  // namespace quoris::program
