#include "server/interop/jobs/snapshot_sender.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "cluster/member/member.h"
#include "rdb/payload.h"
#include "resp/refusals.h"
#include "server/connection/connections.h"
#include "server/interop/replicaof/parcel.h"
#include "server/runtime/random_hex.h"
#include "server/runtime/runtime.h"
#include "server/settings/versions.h"

namespace quoris::server {

namespace {

constexpr size_t kMarkBytes = 20;  // as twice as many digits
constexpr size_t kKeysAtOnce = 200;
constexpr size_t kBytesAtOnce = size_t{4} << 20;
constexpr uint64_t kLookUs = 20'000;    // at a client that reads slowly
constexpr uint64_t kRetryUs = 200'000;  // after a failure
constexpr int kFailuresMax = 150;

}  // namespace

SnapshotSender::SnapshotSender(Runtime& runtime, Connections& connections, Session& session)
    : Job(runtime, connections, session),
      mark_(random_hex(runtime.env().rng, kMarkBytes)),
      file_(kRedisVersion) {
  later(0, [this] {
    send(fmt::format("$EOF:{}\r\n", mark_));
    go_on();
  });
}

void SnapshotSender::send(std::string_view bytes) {
  Session* const session = client();
  if (session == nullptr) return finish({});
  session->out().append(bytes);
  connections().replies().mark(*session);
}

void SnapshotSender::go_on() {
  const Session* const session = client();
  if (session == nullptr) return finish({});
  if (session->output_memory() > kUnreadMax) return later(kLookUs, [this] { go_on(); });
  if (!keys_.empty()) return dump();
  if (!is_scanned_) return scan();
  is_scanned_ = false;
  const bool has_others = runtime().cluster() == nullptr || runtime().cluster()->uses_databases();
  if (has_others && ++db_ < runtime().client_databases()) return scan();
  end();
}

bool SnapshotSender::are_good(const Answers& answers) {
  std::string_view error;
  for (const resp::Value& answer : answers) {
    if (error.empty()) error = resp::error_in(answer);
  }
  if (error.empty()) {
    failures_ = 0;
    return true;
  }
  if (resp::passes(error) && ++failures_ < kFailuresMax) {
    later(kRetryUs, [this] { go_on(); });
    return false;
  }
  runtime().log().write(LogLevel::warning, "a client's snapshot can't be made: {}", error);
  if (Session* const session = client()) session->close_after_reply();
  finish({});
  return false;
}

void SnapshotSender::scan() {
  Parcel parcel;
  parcel.add(std::array<std::string_view, 2>{"SELECT", std::to_string(db_)});
  const std::string count = std::to_string(kKeysAtOnce);
  parcel.add(std::array<std::string_view, 4>{"SCAN", cursor_, "COUNT", count});
  ask(parcel.bytes, parcel.commands, [this](Answers& answers) { take_keys(answers); });
}

void SnapshotSender::take_keys(Answers& answers) {
  if (!are_good(answers)) return;
  std::vector<resp::Value>& found = answers.back().items;
  cursor_ = found.front().text;
  is_scanned_ = cursor_ == "0";
  for (resp::Value& key : found.back().items) keys_.push_back(std::move(key.text));
  go_on();
}

void SnapshotSender::on_gone() {
  if (Session* const session = client()) session->close_after_reply();
  finish({});
}

void SnapshotSender::dump() {
  Parcel parcel;
  for (size_t i = keys_.size() - std::min(keys_.size(), at_once_); i < keys_.size(); ++i) {
    parcel.add(std::array<std::string_view, 2>{"DUMP", keys_[i]});
    parcel.add(std::array<std::string_view, 2>{"PEXPIRETIME", keys_[i]});
  }
  ask(parcel.bytes, parcel.commands, [this](Answers& answers) { take_values(answers); });
}

void SnapshotSender::take_values(Answers& answers) {
  if (!are_good(answers)) return;
  const size_t first = keys_.size() - answers.size() / 2;
  for (size_t i = 0; i < answers.size(); i += 2) {
    const auto value = rdb::value_of(answers[i].text);
    const int64_t expire_at_ms = answers[i + 1].integer;
    // Gone meanwhile.
    if (!value || expire_at_ms < -1) continue;
    file_.add(DbIndex{db_}, keys_[first + i / 2], expire_at_ms, *value);
  }
  keys_.resize(first);
  const std::string bytes = file_.take();
  at_once_ = bytes.size() > kBytesAtOnce ? std::max<size_t>(at_once_ / 2, 1)
                                         : std::min(at_once_ * 2, kKeysAtOnce);
  send(bytes);
  go_on();
}

// Nothing follows: the client may hang up, and does.
void SnapshotSender::end() {
  file_.end();
  send(file_.take());
  send(mark_);
  if (Session* const session = client()) session->close_after_reply();
  finish({});
}

}  // namespace quoris::server
