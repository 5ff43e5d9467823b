#include "tools/common/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/join_strings.h"
#include "persistence/dump.h"
#include "resp/refusals.h"
#include "resp/reply_writer.h"
#include "tools/common/key_commands.h"

namespace quoris::tools {

namespace {

using resp::error_in;
using resp::passes;
using resp::Value;

constexpr uint64_t kPauseUs = 100'000;
constexpr uint64_t kPauseMaxUs = 2'000'000;

// While nothing comes, on_wait is called so often.
constexpr uint64_t kLookUs = 500'000;

// Bytes that are sent at once.
constexpr size_t kSendBytes = size_t{32} << 10;

// Of a key that a message shows.
constexpr size_t kKeyShown = 100;

// How much of the server's error is shown as the reason for skipping keys.
constexpr size_t kErrorShown = 120;

// Tells errors about one request from those that any request would get, like READONLY or MOVED.
bool refuses_request_only(std::string_view error) {
  constexpr auto kCodes =
      std::to_array<std::string_view>({"ERR", "OOM", "NOPERM", "WRONGTYPE", "EXECABORT"});
  return std::ranges::find(kCodes, error.substr(0, error.find(' '))) != kCodes.end();
}

void write_command(std::span<const std::string_view> words, ByteChain& out) {
  resp::ReplyWriter writer(out, resp::Protocol::resp2);
  writer.array(words.size());
  for (const std::string_view word : words) writer.bulk(word);
}

}  // namespace

Client::Client(Edge edge, Options options, std::function<void()> on_wait)
    : edge_(std::move(edge)), options_(std::move(options)), on_wait_(std::move(on_wait)) {}

// --- the connection -----------------------------------------------------------------------------

void Client::on_connected() {
  is_connected_ = true;
  heard_us_ = now_us();
  edge_.wake();
}

void Client::on_failed(const Error& error) {
  const std::string refusal = edge_.take_refusal();
  const bool is_rejected = error.code == Errc::corrupt || !refusal.empty();
  rejected_certificates_ = is_rejected ? rejected_certificates_ + 1 : 0;
  hang_up(refusal.empty() ? error.message : refusal);
}

void Client::on_closed() { on_failed({Errc::io, "the connection was closed"}); }

// What it has not answered is to be written again.
void Client::hang_up(const std::string& why) {
  const HostPort& address = options_.addresses[next_address_];
  problem_ = fmt::format("{}: {}", format_host_port(address), why);
  next_address_ = (next_address_ + 1) % options_.addresses.size();
  stream_.reset();
  is_connected_ = false;
  out_.clear();
  parser_ = resp::ReplyParser();
  for (const Sent& sent : std::exchange(under_way_, {})) {
    if (sent.entry == nullptr) continue;
    // A server hangs up on a value above its size limit, and would do so again.
    if (sent.error.starts_with("ERR Protocol error")) {
      conclude(sent);
    } else {
      again_.push_back(sent.entry);
    }
  }
  bytes_under_way_ = 0;
  edge_.wake();
}

// Returns with a connection, or an error if there is none for too long.
Status Client::connect() {
  uint64_t pause_us = kPauseUs;
  for (size_t tried = 1; !is_connected_; ++tried) {
    if (stream_ == nullptr) {
      stream_ = edge_.transport.connect(options_.addresses[next_address_], *this);
    }
    while (stream_ != nullptr && !is_connected_) sleep_for(kLookUs);
    if (is_connected_) {
      if (Status greeted = greet(); !greeted) return greeted;
    }
    if (is_connected_) break;
    if (rejected_certificates_ >= options_.addresses.size()) return Error{Errc::io, problem_};
    if (tried >= options_.addresses.size() && now_us() > succeeded_us_ + options_.patience_us) {
      return give_up();
    }
    sleep_for(pause_us);
    pause_us = std::min(pause_us * 2, kPauseMaxUs);
  }
  return ok();
}

Status Client::greet() {
  const auto check = [this](const Result<Value>& reply, std::string_view what) -> Status {
    if (!reply) return ok();  // connect() tries again
    const std::string_view error = error_in(*reply);
    if (error.empty()) return ok();
    if (passes(error)) {
      hang_up(std::string(error));
      return ok();
    }
    return Error{Errc::invalid_argument, fmt::format("{}: {}", what, error)};
  };
  const std::string& user = options_.user;
  const std::string& password = options_.password;
  if (!user.empty()) {
    if (Status done = check(ask({"AUTH", user, password}), "login failed"); !done) return done;
  } else if (!password.empty()) {
    if (Status done = check(ask({"AUTH", password}), "authentication failed"); !done) return done;
  }
  // A node that sends clients to the primaries of their keys serves this one itself. Other servers
  // know nothing of it.
  if (is_connected_) {
    const Result<Value> asked = ask({"ASKING"});
    if (asked && passes(error_in(*asked))) hang_up(std::string(error_in(*asked)));
  }
  if (is_connected_ && db_ != DbIndex{0}) {
    return check(ask({"SELECT", std::to_string(raw(db_))}), "cannot select the database");
  }
  return ok();
}

// --- waiting ------------------------------------------------------------------------------------

// There was nothing to do before, maybe for long.
void Client::begin_patience() { succeeded_us_ = heard_us_ = now_us(); }

void Client::sleep_for(uint64_t delay_us) {
  bool is_over = false;
  const TimerId timer = edge_.timers.schedule(delay_us, [&] {
    is_over = true;
    edge_.wake();
  });
  edge_.sleep();
  if (!is_over) edge_.timers.cancel(timer);
  if (!breach_.empty()) hang_up(std::exchange(breach_, {}));
  if (is_connected_ && !under_way_.empty() && now_us() > heard_us_ + options_.silence_us) {
    hang_up("the server doesn't answer");
  }
  on_wait_();
}

// Until something has come, or a while is over.
Status Client::wait() {
  flush();
  sleep_for(kLookUs);
  return refusal_.empty() ? ok() : Status(Error{Errc::invalid_argument, refusal_});
}

Status Client::give_up() const {
  if (options_.patience_us < kPatienceUs) return Error{Errc::io, problem_};
  return Error{Errc::io, fmt::format("the target accepted no write for {} s. Last error: {}",
                                     options_.patience_us / 1'000'000, problem_)};
}

// --- commands of our own ------------------------------------------------------------------------

// An error: the connection was lost.
Result<Value> Client::ask(const std::vector<std::string_view>& words) {
  write_command(words, out_);
  under_way_.push_back({});
  while (!under_way_.empty()) {
    flush();
    sleep_for(kLookUs);
  }
  if (!is_connected_) return Error{Errc::io, problem_};
  return std::move(answer_);
}

Result<Value> Client::call(std::span<const std::string_view> words) {
  begin_patience();
  for (uint64_t pause_us = kPauseUs;; pause_us = std::min(pause_us * 2, kPauseMaxUs)) {
    if (Status connected = connect(); !connected) return connected.error();
    Result<Value> reply = ask({words.begin(), words.end()});
    if (reply && !passes(error_in(*reply))) return reply;
    if (reply) problem_ = error_in(*reply);
    if (now_us() > succeeded_us_ + options_.patience_us) return give_up().error();
    sleep_for(pause_us);
  }
}

Result<Value> Client::query(std::initializer_list<std::string_view> words) {
  Result<Value> reply = call(words);
  if (!reply || error_in(*reply).empty()) return reply;
  return Error{Errc::invalid_argument,
               fmt::format("{}: {}", join_strings(words, " "), error_in(*reply))};
}

Status Client::select(DbIndex db) {
  if (db == db_) return ok();
  const Result<Value> reply = call({"SELECT", std::to_string(raw(db))});
  if (!reply) return reply.error();
  if (const std::string_view error = error_in(*reply); !error.empty()) {
    return Error{refuses_request_only(error) ? Errc::unsupported : Errc::invalid_argument,
                 std::string(error)};
  }
  db_ = db;
  return ok();
}

// --- keys ---------------------------------------------------------------------------------------

Status Client::put(const store::Entry& entry) {
  if (under_way_.empty()) begin_patience();
  if (Status connected = connect(); !connected) return connected;
  send(entry);
  while (under_way_.size() >= kKeysMax || bytes_under_way_ >= kBytesMax) {
    if (Status waited = wait(); !waited) return waited;
  }
  // Nothing more is sent while something has to be repeated.
  return again_.empty() ? ok() : settle();
}

void Client::send(const store::Entry& entry) {
  ByteChain bytes;
  const size_t replies = write_key(entry, bytes);
  under_way_.push_back({.entry = &entry, .replies = replies, .bytes = bytes.size()});
  bytes_under_way_ += bytes.size();
  out_.splice(std::move(bytes));
  if (out_.size() >= kSendBytes) flush();
}

void Client::flush() {
  if (out_.empty() || stream_ == nullptr) return;
  stream_->write(std::exchange(out_, {}));
}

Status Client::settle() {
  for (uint64_t pause_us = kPauseUs;; pause_us = std::min(pause_us * 2, kPauseMaxUs)) {
    while (!under_way_.empty()) {
      if (Status waited = wait(); !waited) return waited;
    }
    if (!refusal_.empty()) return Error{Errc::invalid_argument, refusal_};
    if (again_.empty()) return delete_partial_keys();
    if (now_us() > succeeded_us_ + options_.patience_us) return give_up();
    sleep_for(pause_us);
    if (Status connected = connect(); !connected) return connected;
    for (const store::Entry* entry : std::exchange(again_, {})) send(*entry);
  }
}

Status Client::delete_partial_keys() {
  for (const std::string& key : std::exchange(partial_keys_, {})) {
    const Result<Value> reply = call({"DEL", key});
    if (!reply) return reply.error();
    if (const std::string_view error = error_in(*reply); !error.empty()) {
      return Error{Errc::invalid_argument,
                   fmt::format("the partly written key {} cannot be deleted: {}",
                               persistence::json_string(key.substr(0, kKeyShown)), error)};
    }
  }
  return ok();
}

// --- replies ------------------------------------------------------------------------------------

void Client::on_read(size_t count) {
  rejected_certificates_ = 0;
  heard_us_ = now_us();
  parser_.feed({buffer_.data(), count});
  while (!under_way_.empty() && breach_.empty()) {
    Result<std::optional<Value>> reply = parser_.next();
    if (!reply) {
      breach_ = "the server does not use the Redis protocol: " + reply.error().message;
    } else if (*reply) {
      take(std::move(**reply));
    } else {
      break;
    }
  }
  edge_.wake();
}

void Client::take(Value&& reply) {
  Sent& sent = under_way_.front();
  if (sent.error.empty()) sent.error = error_in(reply);
  if (!std::exchange(sent.has_reply, true)) sent.is_first_refused = !sent.error.empty();
  // DEL answers with an integer if it runs outside a transaction, EXEC with an array.
  sent.has_changed_key |= reply.kind == Value::Kind::integer || reply.kind == Value::Kind::array;
  if (--sent.replies > 0) return;
  if (sent.entry == nullptr) {
    answer_ = std::move(reply);
  } else {
    conclude(sent);
  }
  bytes_under_way_ -= sent.bytes;
  under_way_.pop_front();
}

void Client::conclude(const Sent& sent) {
  if (sent.error.empty()) {
    ++written_;
    problem_.clear();
    succeeded_us_ = now_us();
    return;
  }
  if (passes(sent.error)) {
    problem_ = sent.error;
    again_.push_back(sent.entry);
    return;
  }
  // Every further collection would fail in the same way, after replacing the server's value.
  const bool is_unguarded = sent.is_first_refused && sent.has_changed_key;
  if (left_out_ != nullptr && refuses_request_only(sent.error) && !is_unguarded) {
    left_out_->add(
        fmt::format("a key that the target refuses{} ({})",
                    sent.has_changed_key ? " after a partial write, which is deleted" : "",
                    sent.error.substr(0, kErrorShown)),
        sent.entry->key());
    if (sent.has_changed_key) partial_keys_.emplace_back(sent.entry->key());
    succeeded_us_ = now_us();
    return;
  }
  if (!refusal_.empty()) return;
  refusal_ =
      fmt::format("the key {} is refused: {}",
                  persistence::json_string(sent.entry->key().substr(0, kKeyShown)), sent.error);
  if (sent.error.starts_with("MOVED")) {
    refusal_ +=
        "; the node sends clients to other nodes. Set its cluster-client-mode to `any` until the "
        "keys are restored";
  }
}

}  // namespace quoris::tools
