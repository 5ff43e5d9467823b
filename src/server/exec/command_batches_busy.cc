// CommandBatches: what clients are told while a script holds the loop.
#include "server/connection/connections.h"
#include "server/exec/command_batches.h"
#include "server/exec/exec.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// The session may be the one whose script runs. Others that look like it just wait for the end.
bool may_run_script(const Session& session) {
  using command::CommandGroup;
  if (session.last_command == nullptr) return false;
  const CommandGroup group = session.last_command->spec->group;
  return group == CommandGroup::scripting || group == CommandGroup::transactions ||
         session.last_command->has(command::may_replicate);
}

}  // namespace

void CommandBatches::serve_while_busy() {
  runtime_.edge().accept_now();
  for (Session* const session : connections_.clients().all()) {
    if (session->closing() || session->is_waiting() || session->is_source) continue;
    // Behind what has run in this turn everything waits, as those replies do.
    const bool is_in_turn = session->progress.is_ready;
    const bool has_run = session->progress.executed > 0 || !session->out().empty();
    if (is_in_turn && (has_run || may_run_script(*session))) continue;
    if (session->reader().commands().empty()) session->stream().read_now();
    if (session->reader().commands().empty()) continue;
    answer_while_busy(*session);
    session->progress = Progress();
    if (is_in_turn) {
      // The turn has planned what was answered, and passes over sessions that had their share.
      session->progress.is_ready = true;
      session->progress.ran_ns = kShareNs;
    } else {
      std::erase(ready_, session);  // behind those that the turn looks at
    }
  }
}

void CommandBatches::answer_while_busy(Session& session) {
  Dispatcher& dispatcher = exec_.dispatcher();
  resp::RequestReader& reader = session.reader();
  size_t executed = 0;
  for (const resp::RequestReader::Command& command : reader.commands()) {
    if (session.closing()) break;
    Planned planned{.session = &session, .arguments = reader.arguments(command)};
    dispatcher.plan(planned);
    dispatcher.execute_while_busy(planned);
    ++executed;
  }
  reader.drop(executed);
  connections_.replies().flush(session);
  connections_.replies().mark(session);
}

}  // namespace quoris::server
