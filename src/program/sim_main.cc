// quoris-sim: the simulator's executable, which `quoris sim` runs. It is separate so that a server
// can be built without it.
#include <cstdio>
#include <string>
#include <vector>

#include "net/uv_clock.h"
#include "program/entry.h"
#include "program/sim_edge.h"
#include "sim/command.h"

namespace quoris::program {
namespace {

int run_simulator(const std::vector<std::string>& arguments) {
  net::UvClock clock;
  const auto to_output = print_to(stdout);
  const auto to_errors = print_to(stderr);
  const auto serve = [&](const sim::SimOptions& options) {
    return serve_simulation(options, to_output, to_errors);
  };
  return sim::run_command(
      arguments, {.clock = clock, .print = to_output, .complain = to_errors, .serve = serve});
}

}  // namespace
}  // namespace quoris::program

int main(int argc, char** argv) {
  namespace program = quoris::program;
  return program::run_catching(
      [&] { return program::run_simulator(program::arguments_of(argc, argv)); });
}
