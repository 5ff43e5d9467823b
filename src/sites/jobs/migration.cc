#include "sites/jobs/migration.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "resp/refusals.h"
#include "script/sha1.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"
#include "sites/replicaof/parcel.h"

namespace quoris::server {

namespace {

// A key that changes all the time is given up after so many.
constexpr int kRoundsMax = 20;

constexpr std::string_view kRemoveIfSame =
    "if redis.call('PEXPIRETIME', KEYS[1]) == tonumber(ARGV[2]) and "
    "redis.sha1hex(redis.call('DUMP', KEYS[1]) or '') == ARGV[1] then "
    "return redis.call('DEL', KEYS[1]) end return 0";

void add_strings(Parcel& parcel, const std::vector<std::string>& words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  parcel.add(views);
}

}  // namespace

Migration::Migration(Runtime& runtime, Connections& connections, Session& session, Options options)
    : Job(runtime, connections, session), options_(std::move(options)) {
  for (std::string& name : options_.keys) keys_.push_back({.name = std::move(name)});
  later(0, [this] { look(); });
}

void Migration::look() {
  Parcel parcel;
  for (const Key& key : keys_) {
    add_strings(parcel, {"DUMP", key.name});
    add_strings(parcel, {"PEXPIRETIME", key.name});
  }
  ask(parcel.bytes, parcel.commands, [this](Answers& answers) { send(answers); });
}

void Migration::send(Answers& answers) {
  Parcel parcel;
  if (!options_.login.empty()) add_strings(parcel, options_.login);
  add_strings(parcel, {"SELECT", std::to_string(options_.db)});
  std::vector<Key> found;
  for (size_t i = 0; i < keys_.size(); ++i) {
    const resp::Value& payload = answers[2 * i];
    const resp::Value& expiry = answers[2 * i + 1];
    const bool is_payload_error = !resp::error_in(payload).empty();
    const std::string_view error = resp::error_in(is_payload_error ? payload : expiry);
    if (!error.empty()) return finish(fmt::format("-{}\r\n", error));
    const int64_t expire_at_ms = expiry.integer;
    const int64_t ttl_ms = expire_at_ms < 0 ? 0 : expire_at_ms - runtime().now_ms();
    if (payload.kind != resp::Value::Kind::bulk || expire_at_ms < -1 || ttl_ms < 0) continue;
    std::vector<std::string> words{
        "RESTORE", keys_[i].name,
        std::to_string(expire_at_ms < 0 ? 0 : std::max<int64_t>(ttl_ms, 1)), payload.text};
    if (options_.replaces || round_ > 0) words.emplace_back("REPLACE");
    add_strings(parcel, words);
    found.push_back({.name = std::move(keys_[i].name),
                     .value_hash = script::sha1_hex(payload.text),
                     .expire_at_ms = expire_at_ms});
  }
  keys_ = std::move(found);
  if (keys_.empty()) return finish(round_ == 0 ? "+NOKEY\r\n" : "+OK\r\n");
  Transport* const transport = runtime().edge().transport();
  if (transport == nullptr) return finish("-IOERR outgoing connections are not available\r\n");
  target_ =
      std::make_unique<OuterClient>(*transport, runtime().env().timers,
                                    OuterClient::Request{.to = options_.to,
                                                         .timeout_ms = options_.timeout_ms,
                                                         .commands = std::move(parcel.bytes),
                                                         .count = parcel.commands},
                                    [this](OuterClient::Outcome& outcome) { conclude(outcome); });
}

void Migration::conclude(OuterClient::Outcome& outcome) {
  if (outcome.was_refused) {
    return finish("-IOERR error or timeout writing to target instance\r\n");
  }
  if (!outcome.was_connected) {
    return finish("-IOERR error or timeout connecting to the client\r\n");
  }
  const size_t before = (options_.login.empty() ? 0 : 1) + 1;
  std::vector<Key> taken;
  for (size_t i = 0; i < outcome.answers.size(); ++i) {
    const std::string_view error = resp::error_in(outcome.answers[i]);
    if (error.empty()) {
      if (i >= before) taken.push_back(std::move(keys_[i - before]));
    } else if (error_.empty()) {
      error_ = fmt::format("-ERR Target instance replied with error: {}\r\n", error);
    }
    // What follows may have gone to another database.
    if (!error.empty() && i < before) return finish(error_);
  }
  if (!outcome.is_whole && error_.empty()) {
    error_ = "-IOERR error or timeout reading to target instance\r\n";
  }
  keys_ = std::move(taken);
  // The connection goes with this call's end.
  later(0, [this] { remove(); });
}

void Migration::remove() {
  target_.reset();
  if (options_.copies || keys_.empty()) return finish(error_.empty() ? "+OK\r\n" : error_);
  Parcel parcel;
  for (const Key& key : keys_) {
    add_strings(parcel, {"EVAL", std::string(kRemoveIfSame), "1", key.name, key.value_hash,
                         std::to_string(key.expire_at_ms)});
  }
  ask(parcel.bytes, parcel.commands, [this](Answers& answers) { note_removed(answers); });
}

void Migration::note_removed(Answers& answers) {
  std::vector<Key> changed;
  for (size_t i = 0; i < answers.size(); ++i) {
    const std::string_view error = resp::error_in(answers[i]);
    if (!error.empty() && error_.empty()) error_ = fmt::format("-{}\r\n", error);
    if (error.empty() && answers[i].integer == 0) changed.push_back(std::move(keys_[i]));
  }
  keys_ = std::move(changed);
  if (keys_.empty() || !error_.empty()) return finish(error_.empty() ? "+OK\r\n" : error_);
  if (++round_ == kRoundsMax) {
    return finish("-ERR a key kept changing during MIGRATE: it now exists on both servers\r\n");
  }
  look();
}

}  // namespace quoris::server
