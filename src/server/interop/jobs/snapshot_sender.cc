#include "server/interop/jobs/snapshot_sender.h"

#include <fmt/format.h>

#include <utility>

#include "resp/refusals.h"
#include "server/connection/connections.h"
#include "server/runtime/random_hex.h"
#include "server/runtime/runtime.h"
#include "server/settings/versions.h"

namespace quoris::server {

namespace {

constexpr size_t kMarkBytes = 20;       // as twice as many digits
constexpr uint64_t kLookUs = 4'000;     // at a client that reads slowly
constexpr uint64_t kRetryUs = 200'000;  // after a failure
constexpr uint64_t kFailingUsMax = 30'000'000;

}  // namespace

SnapshotSender::SnapshotSender(Runtime& runtime, Connections& connections, Session& session)
    : Job(runtime, connections, session),
      mark_(random_hex(runtime.env().rng, kMarkBytes)),
      file_(kRedisVersion) {
  later(0, [this] { go_on(); });
}

uint64_t SnapshotSender::now_us() { return runtime().env().clock.monotonic_ns() / 1000; }

void SnapshotSender::send(std::string_view bytes) {
  Session* const session = client();
  if (session == nullptr) return;
  if (!std::exchange(has_begun_, true)) session->out().append(fmt::format("$EOF:{}\r\n", mark_));
  session->out().append(bytes);
  connections().replies().mark(*session);
}

size_t SnapshotSender::flush() {
  const std::string bytes = file_.take();
  send(bytes);
  return bytes.size();
}

void SnapshotSender::send_heartbeat() {
  Session* const session = client();
  if (session == nullptr || has_begun_) return;
  session->out().append("\n");
  connections().replies().mark(*session);
}

void SnapshotSender::go_on() {
  failing_since_us_.reset();
  step_when_ready();
}

void SnapshotSender::step_when_ready() {
  const Session* const session = client();
  if (session == nullptr) return stop({});
  keep_alive();
  if (session->output_memory() > kUnreadMax) return later(kLookUs, [this] { step_when_ready(); });
  step();
}

void SnapshotSender::retry(std::string_view error) {
  if (!failing_since_us_) failing_since_us_ = now_us();
  if (!resp::passes(error) || now_us() > *failing_since_us_ + kFailingUsMax) return fail(error);
  later(kRetryUs, [this] { step_when_ready(); });
}

void SnapshotSender::fail(std::string_view error) {
  runtime().log().write(LogLevel::warning,
                        "cannot send a snapshot to a client (SYNC, backup or export): {}. The "
                        "client must start again",
                        error);
  if (!has_begun_) return stop(fmt::format("-{}\r\n", error));
  file_.fail(error);
  flush();
  stop({});
}

void SnapshotSender::on_gone() {
  if (!is_over()) fail("ERR the node's internal connection was closed");
}

void SnapshotSender::end() {
  file_.end();
  flush();
  send(mark_);
  stop({});
}

void SnapshotSender::stop(const std::string& reply) {
  release();
  Session* const session = client();
  if (session != nullptr && has_begun_) session->close_after_reply();
  finish(reply);
}

}  // namespace quoris::server
