// Calls from a script into the server.
#pragma once

namespace quoris::script {

// Lua's protected calls catch every C++ exception. One from the middle of a command, such as
// std::bad_alloc, would leave a change in memory that the log lacks. So it ends the process, as it
// does outside scripts. REQUIRES: `work` raises no Lua error.
template <class Work>
auto outside_lua(const Work& work) noexcept {
  return work();
}

}  // namespace quoris::script
