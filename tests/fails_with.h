// Shows that an ordinary test case finds a planted bug (base/planted.h):
//
//   TEST_CASE("pins: a pin never reduces the number of racks", "[topology]") {
//     fails_with("pins: racks are ignored");
//     ...
//
// The test case runs again in a child process, with the bug planted, and must fail there. To see
// that failure, run the test with QUORIS_TEST_PLANT set to the bug's name. In a build without
// planted bugs, only the test case's own checks run.
#pragma once

#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/planted.h"

namespace quoris {

inline constexpr const char* kPlantVariable = "QUORIS_TEST_PLANT";

// Runs one test case of this program up to its first failure, and returns its output.
inline std::string output_with_planted_bug(std::string_view test, const char* bug) {
  std::string filter;
  for (const char character : test) {
    if (character == ',') filter += '\\';
    filter += character;
  }
  std::array<int, 2> ends{};
  REQUIRE(::pipe(ends.data()) == 0);
  const pid_t child = ::fork();
  if (child == 0) {
    ::dup2(ends[1], STDOUT_FILENO);
    ::dup2(ends[1], STDERR_FILENO);
    ::setenv(kPlantVariable, bug, 1);
    ::execl("/proc/self/exe", "planted", "--abort", filter.c_str(), nullptr);
    ::_exit(EXIT_FAILURE);
  }
  ::close(ends[1]);
  std::string output;
  std::array<char, 4096> buffer{};
  for (ssize_t count = 0; (count = ::read(ends[0], buffer.data(), buffer.size())) > 0;) {
    output.append(buffer.data(), static_cast<size_t>(count));
  }
  ::close(ends[0]);
  REQUIRE(child > 0);
  ::waitpid(child, nullptr, 0);
  return output;
}

// REQUIRES: `bug` is a literal, and the test case has done nothing else yet.
inline void fails_with([[maybe_unused]] const char* bug) {
#ifdef QUORIS_PLANTED_BUGS
  if (const char* const planted = std::getenv(kPlantVariable)) {
    if (std::string_view(planted) == bug) plant_bug(bug);
    return;
  }
  // Catch enters a test case once for each section and generated value.
  static std::set<std::pair<std::string, std::string>> checked;
  const std::string test = Catch::getResultCapture().getCurrentTestName();
  if (!checked.emplace(test, bug).second) return;
  // The exit status would not tell a failed test from one that never started.
  const std::string output = output_with_planted_bug(test, bug);
  if (output.find(": FAILED:") == std::string::npos) {
    FAIL_CHECK("the test does not find the planted bug '" << bug << "':\n" << output);
  }
#endif
}

}  // namespace quoris
