// ReadRun: consecutive buffered reads of a connection, and their replies once they are known. Pure.
// docs/internals/reads.md, "Reads in strict order".
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace quoris::server {

struct ReadRun {
  enum class State : uint8_t {
    open,      // the connection waits for the replies
    answered,  // each command gets its reply when it is routed
    declined,  // the commands are routed one by one
  };

  // As Session::next_command() numbers them.
  uint64_t first = 0;
  uint64_t end = 0;
  State state = State::declined;
  uint64_t took_ns = 0;
  std::vector<std::string> replies = {};  // one for each command, if `answered`

  [[nodiscard]] bool serves(uint64_t command) const {
    return command < end && state != State::declined;
  }
};

}  // namespace quoris::server
