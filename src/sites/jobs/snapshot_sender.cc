#include "sites/jobs/snapshot_sender.h"

#include <fmt/format.h>

#include <utility>

#include "script/libraries.h"
#include "server/connection/connections.h"
#include "server/exec/scripts/functions.h"
#include "server/runtime/random_hex.h"
#include "server/runtime/runtime.h"
#include "server/settings/versions.h"

namespace quoris::server {

namespace {

constexpr size_t kMarkBytes = 20;  // as twice as many digits

void add_library_code(rdb::FileWriter& file, const script::Libraries* libraries) {
  if (libraries == nullptr) return;
  for (const auto& [name, library] : libraries->all()) file.add_library(library->code);
}

}  // namespace

SnapshotSender::SnapshotSender(Runtime& runtime, Connections& connections, Exports& exports,
                               const Functions& functions, Session& session, rdb::Dialect dialect)
    : Job(runtime, connections, session),
      functions_(functions),
      mark_(random_hex(runtime.env().rng, kMarkBytes)),
      export_(runtime, exports, *this, {.client = session.id(), .dialect = dialect}) {}

SnapshotSender::Demand SnapshotSender::demand() {
  const Session* const session = client();
  if (session == nullptr) return Demand::cancel;
  return session->output_memory() > kUnreadMax ? Demand::wait : Demand::more;
}

void SnapshotSender::write(std::string_view bytes) {
  Session* const session = client();
  if (session == nullptr) return;
  if (!std::exchange(has_begun_, true)) session->out().append(fmt::format("$EOF:{}\r\n", mark_));
  session->out().append(bytes);
  connections().replies().mark(*session);
}

// A newline makes the client keep waiting, as in Redis.
void SnapshotSender::heartbeat() {
  Session* const session = client();
  if (session == nullptr || has_begun_) return;
  session->out().append("\n");
  connections().replies().mark(*session);
}

// Every member has all libraries, so this needs no request to a primary.
void SnapshotSender::add_libraries(rdb::FileWriter& file) {
  add_library_code(file, functions_.libraries_if_any());
}

void SnapshotSender::on_end(std::string_view error) {
  Session* const session = client();
  if (session == nullptr) return finish({});
  if (error.empty()) {
    write(mark_);
  } else {
    runtime().log().write(LogLevel::warning,
                          "cannot send a snapshot to a client (SYNC, backup or export): {}. The "
                          "client must start again",
                          error);
  }
  if (!has_begun_) return finish(fmt::format("-{}\r\n", error));
  session->close_after_reply();
  finish({});
}

std::string functions_snapshot(const script::Libraries* libraries) {
  rdb::FileWriter file(kRedisVersion);
  add_library_code(file, libraries);
  file.end();
  const std::string bytes = file.take();
  return fmt::format("${}\r\n{}", bytes.size(), bytes);
}

}  // namespace quoris::server
