// Debugging: an EVAL whose client has said SCRIPT DEBUG YES or SYNC.
//
// With YES a copy of the process runs the script and talks with the client, and this one goes on
// without that connection. With SYNC the node itself does both: everybody else waits, and is
// answered -BUSY as beside any long script. The connection ends with the script.
//
// An EVAL that can't be debugged is not run. Its reply has the form that Redis gives a script with
// an error in its text, which redis-cli shows.
// Limits: copies at a time (net/process_copies.h), and those of script/debugger.h and
// debug_client.h.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/dialog.h"
#include "resp/reply_writer.h"
#include "script/debugger.h"

namespace quoris::server {

class Exec;
class Runtime;
class Session;

class Debugging {
 public:
  Debugging(Runtime& runtime, Exec& exec) : runtime_(runtime), exec_(exec) {}

  // `run` runs the script, whose text is `source`, and writes to `reply`. REQUIRES: the session's
  // client debugs its scripts.
  void run(Session& session, std::string_view source, resp::ReplyWriter& reply,
           const std::function<void()>& run);

  // Replies to an EVAL that isn't run.
  static void refuse(Session& session, resp::ReplyWriter& reply, std::string_view why);

  // The debugger of the script that runs. Null if nobody debugs it.
  [[nodiscard]] script::Debugger* debugger() const { return debugger_; }

  // This process is the copy: nobody else is there to be served.
  [[nodiscard]] bool is_in_copy() const { return is_in_copy_; }

 private:
  // Ends the process. An exception does so, too: further up it would run the destructors of the
  // original's parts, which end other copies and wait for threads that a copy doesn't have.
  void run_in_copy(Dialog& dialog, std::string_view source, resp::ReplyWriter& reply,
                   const std::function<void()>& run) noexcept;
  void run_with(Dialog& dialog, std::string_view source, resp::ReplyWriter& reply,
                const std::function<void()>& run);

  Runtime& runtime_;
  Exec& exec_;
  script::Debugger* debugger_ = nullptr;
  bool is_in_copy_ = false;
};

}  // namespace quoris::server
