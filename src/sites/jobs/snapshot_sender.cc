#include "sites/jobs/snapshot_sender.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/units.h"
#include "script/libraries.h"
#include "server/connection/connections.h"
#include "server/exec/scripts/functions.h"
#include "server/runtime/random_hex.h"
#include "server/runtime/runtime.h"
#include "server/settings/versions.h"

namespace quoris::server {

namespace {

constexpr size_t kMarkBytes = 20;  // as twice as many digits
constexpr uint64_t kReaderPollUs = 2'000;

void add_library_code(rdb::FileWriter& file, const script::Libraries* libraries) {
  if (libraries == nullptr) return;
  for (const auto& [name, library] : libraries->all()) file.add_library(library->code);
}

}  // namespace

SnapshotSender::SnapshotSender(Runtime& runtime, Connections& connections, Exports& exports,
                               const Functions& functions, Session& session, rdb::Dialect dialect,
                               const std::string& directory, std::unique_ptr<CopyCut> pause)
    : Job(runtime, connections, session),
      functions_(functions),
      mark_(random_hex(runtime.env().rng, kMarkBytes)),
      needs_length_(!session.takes_unknown_lengths),
      file_(runtime.env().disk, directory),
      space_(runtime.env().disk, directory),
      export_(runtime, exports, *this,
              {.client = session.id(), .dialect = dialect, .pause = std::move(pause)}) {}

SnapshotSender::Demand SnapshotSender::demand() {
  const Session* const session = client();
  if (session == nullptr || !file_status_) return Demand::cancel;
  return session->output_memory() > kUnreadMax ? Demand::wait : Demand::more;
}

void SnapshotSender::write(std::string_view bytes) {
  if (!needs_length_) return send(bytes);
  if (file_status_) file_status_ = space_.append(file_, bytes);
}

void SnapshotSender::send(std::string_view bytes) {
  Session* const session = client();
  if (session == nullptr) return;
  if (!std::exchange(has_begun_, true)) {
    session->out().append(needs_length_ ? fmt::format("${}\r\n", file_.size())
                                        : fmt::format("$EOF:{}\r\n", mark_));
  }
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
  if (!file_status_) return end("ERR " + file_status_.error().message);
  if (!error.empty()) return end(error);
  if (needs_length_) return send_file();
  send(mark_);
  end({});
}

void SnapshotSender::send_file(uint64_t stalled_us) {
  const Demand wanted = demand();
  if (wanted == Demand::cancel || sent_bytes_ == file_.size()) return end({});
  if (stalled_us / kUsPerSecond >= static_cast<uint64_t>(runtime().values().repl_timeout_s)) {
    Session& session = *client();
    end("it has stopped reading for longer than repl-timeout");
    return session.close_now();
  }
  if (wanted == Demand::wait)
    return later(kReaderPollUs, [this, stalled_us] { send_file(stalled_us + kReaderPollUs); });
  std::string bytes;
  const size_t count = std::min<uint64_t>(kUnreadMax, file_.size() - sent_bytes_);
  if (const Status read = file_.read(sent_bytes_, count, bytes); !read) {
    return end("ERR " + read.error().message);
  }
  send(bytes);
  sent_bytes_ += count;
  later(0, [this] { send_file(); });
}

void SnapshotSender::end(std::string_view error) {
  Session* const session = client();
  if (session == nullptr) return finish({});
  if (!error.empty()) {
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
