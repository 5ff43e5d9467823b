#include "server/exec/scripts/debugging.h"

#include <fmt/format.h>

#include <array>
#include <memory>

#include "base/units.h"
#include "command/errors.h"
#include "server/connection/session.h"
#include "server/exec/exec.h"
#include "server/exec/scripts/debug_client.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace errors = command::errors;

namespace {

// Other nodes need the thread every some milliseconds.
constexpr int kWaitMs = 5;
// In a copy nobody does.
constexpr int kWaitInCopyMs = 1'000;
// Where busy-reply-threshold is off.
constexpr uint64_t kOverdueMs = 5'000;

// Takes what the client has sent after its last command. A socket that is closed with unread bytes
// resets the connection, and the client may lose the reply.
void discard_unread(Dialog& dialog) {
  constexpr int kReadsMax = 64;
  std::array<char, 4096> scrap{};
  for (int i = 0; i < kReadsMax && dialog.read(scrap, 0).value_or(0) > 0; ++i) {
  }
}

}  // namespace

void Debugging::refuse(Session& session, resp::ReplyWriter& reply, std::string_view why) {
  reply.array(1);
  reply.simple("<endsession>");
  reply.error(why);
  session.close_after_reply();
}

void Debugging::run(Session& session, std::string_view source, resp::ReplyWriter& reply,
                    const std::function<void()>& run) {
  session.debugged_by = nullptr;
  // The debugger's lines would overtake them.
  const bool has_unsent = !session.out().empty() || session.output().queue;
  if (has_unsent) return refuse(session, reply, errors::kNoDebugInPipeline);
  if (session.stream().is_encrypted()) return refuse(session, reply, errors::kNoDebugOverTls);
  const std::unique_ptr<Dialog> dialog = session.stream().begin_dialog();
  if (dialog == nullptr) return refuse(session, reply, errors::kNoDebugHere);
  if (session.debugs_in_copy) {
    const Result<bool> is_copy = runtime_.edge().begin_copy(session.stream());
    if (!is_copy) {
      return refuse(
          session, reply,
          fmt::format("ERR can't run EVAL in debugging mode: {}", is_copy.error().message));
    }
    if (!*is_copy) {
      session.stream().leave_to_copy();
      return session.close_now();
    }
    is_in_copy_ = true;
    return run_in_copy(*dialog, source, reply, run);
  }
  run_with(*dialog, source, reply, run);
  session.close_after_reply();
}

void Debugging::run_in_copy(Dialog& dialog, std::string_view source, resp::ReplyWriter& reply,
                            const std::function<void()>& run) noexcept {
  run_with(dialog, source, reply, run);
  runtime_.edge().end_at_once();
}

void Debugging::run_with(Dialog& dialog, std::string_view source, resp::ReplyWriter& reply,
                         const std::function<void()>& run) {
  const auto threshold_ms = static_cast<uint64_t>(runtime_.values().busy_reply_threshold_ms);
  DebugClient client({.clock = runtime_.env().clock,
                      .overdue_ns = (threshold_ms == 0 ? kOverdueMs : threshold_ms) * kNsPerMs,
                      .wait_ms = is_in_copy_ ? kWaitInCopyMs : kWaitMs,
                      .look_around = [this] { return exec_.scripts().pause(); },
                      .on_abandoned =
                          [this] {
                            if (is_in_copy_) runtime_.edge().end_at_once();
                          }},
                     dialog);
  script::Debugger debugger(client, source);
  debugger_ = &debugger;
  run();
  debugger_ = nullptr;
  debugger.end();
  if (!is_in_copy_) return;
  std::string bytes;
  reply.out().copy_to(bytes);
  client.send(bytes);
  discard_unread(dialog);
}

}  // namespace quoris::server
