#include "sim/clients/sim_follower.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/text.h"
#include "base/units.h"
#include "rdb/store_value.h"

namespace quoris::sim {

void SimFollower::connect(size_t machine) {
  phase_ = Phase::answer;
  machine_ = machine;
  input_.clear();
  heard_us_ = world_.now_us();
  repeated_ = tail_;
  const std::string from =
      id_.empty() ? "? -1" : fmt::format("{} {}", id_, offset_ - tail_.size() + 1);
  asker_.ask(machine, "REPLCONF capa psync2\r\nPSYNC " + from);
}

void SimFollower::close() {
  asker_.close();
  phase_ = Phase::closed;
}

void SimFollower::poll() {
  constexpr uint64_t kSilenceUs = 4 * kUsPerSecond;
  if (!is_connected()) return;
  if (Machine& source = world_.machine(machine_); source.node() != nullptr) {
    secret_ = source.node()->storage().store().db(DbIndex{0}).secret();
  }
  if (!asker_.received.empty()) heard_us_ = world_.now_us();
  input_ += std::exchange(asker_.received, {});
  while (is_connected() && step()) {
  }
  if (asker_.closed || world_.now_us() > heard_us_ + kSilenceUs) return close();
  if (!is_streaming() || world_.now_us() < acknowledged_us_ + kUsPerSecond) return;
  acknowledged_us_ = world_.now_us();
  asker_.send(fmt::format("REPLCONF ACK {}", offset_));
}

bool SimFollower::step() {
  if (phase_ == Phase::stream) {
    on_stream(std::exchange(input_, {}));
    return false;
  }
  if (phase_ == Phase::snapshot) {
    if (input_.size() < snapshot_bytes_) return false;
    load(std::string_view(input_).substr(0, snapshot_bytes_));
    input_.erase(0, snapshot_bytes_);
    return true;
  }
  input_.erase(0, input_.find_first_not_of('\n'));
  if (input_.empty()) return false;
  if (!input_.starts_with(phase_ == Phase::answer ? '+' : '$')) {
    answer_ = input_;
    close();
    return false;
  }
  const size_t end = input_.find("\r\n");
  if (end == std::string::npos) return false;
  if (phase_ == Phase::answer) {
    answer_ = input_.substr(0, end);
    on_answer();
  } else {
    snapshot_bytes_ = parse_uint64(input_.substr(1, end - 1)).value_or(0);
    phase_ = Phase::snapshot;
  }
  input_.erase(0, end + 2);
  return true;
}

void SimFollower::on_answer() {
  constexpr size_t kIdDigits = 40;
  if (answer_ == "+OK") return;
  offered_id_ = answer_.substr(answer_.find(' ') + 1, kIdDigits);
  if (answer_.starts_with("+CONTINUE")) {
    QUORIS_REACHED("sim: a follower resumes");
    phase_ = Phase::stream;
    return;
  }
  offered_offset_ = parse_uint64(answer_.substr(answer_.rfind(' ') + 1)).value_or(0);
  phase_ = Phase::length;
  if (offered_offset_ >= served_[offered_id_]) return;
  problems_.push_back(
      fmt::format("{} follows bytes of that id up to {}", answer_, served_[offered_id_]));
}

void SimFollower::load(std::string_view snapshot) {
  QUORIS_REACHED("sim: a follower loads a full copy");
  data_ = std::make_unique<ReferenceStore>(store::ExpiredKeys::keep, secret_);
  rdb::FileReader reader(snapshot);
  while (true) {
    rdb::FileKey key;
    const Result<bool> has_key = reader.next(key);
    if (!has_key) problems_.push_back("a full copy is damaged: " + has_key.error().message);
    if (!has_key || !*has_key) break;
    if (!key.library.empty()) continue;
    store::Writer writer = data_->writer(key.db);
    rdb::put_key(writer, std::move(key));
  }
  ++full_copies_;
  id_ = offered_id_;
  offset_ = offered_offset_;
  db_ = static_cast<DbIndex>(reader.stream_database());
  tail_.clear();
  repeated_.clear();
  parser_ = {};
  is_in_multi_ = false;
  queued_.clear();
  if (listener_) listener_({});
  phase_ = Phase::stream;
}

void SimFollower::on_stream(std::string_view bytes) {
  constexpr size_t kTailBytes = 2'048;
  if (offered_id_ != id_ && !repeated_.empty()) {
    // A new id vouches only for the offset that was asked for, so ask for the true one.
    tail_.clear();
    return close();
  }
  const size_t known = std::min(bytes.size(), repeated_.size());
  if (!repeated_.starts_with(bytes.substr(0, known))) {
    problems_.push_back(fmt::format("the bytes of {} before {} have changed", id_, offset_));
    id_.clear();
    return close();
  }
  repeated_.erase(0, known);
  bytes.remove_prefix(known);
  id_ = offered_id_;
  offset_ += bytes.size();
  served_[id_] = std::max(served_[id_], offset_);
  tail_ += bytes;
  tail_.erase(0, tail_.size() - std::min(tail_.size(), kTailBytes));
  parser_.feed(bytes);
  while (true) {
    Result<std::optional<resp::Value>> parsed = parser_.next();
    if (parsed && !parsed->has_value()) return;
    resp::Value command = parsed ? std::move(*parsed).value_or(resp::Value()) : resp::Value();
    if (command.items.empty()) {
      problems_.push_back(fmt::format("the stream is malformed before offset {}", offset_));
      id_.clear();
      return close();
    }
    std::vector<std::string> words;
    words.reserve(command.items.size());
    for (resp::Value& word : command.items) words.push_back(std::move(word.text));
    on_command(std::move(words));
  }
}

void SimFollower::on_command(std::vector<std::string> words) {
  const std::string name = words[0] = to_upper(words[0]);
  if (name == "MULTI" || name == "EXEC") {
    if (is_in_multi_ == (name == "MULTI"))
      problems_.push_back("the stream has a misplaced " + name);
    is_in_multi_ = name == "MULTI";
  } else {
    queued_.push_back(std::move(words));
  }
  if (is_in_multi_) return;
  if (listener_ && !queued_.empty()) listener_(queued_);
  for (const std::vector<std::string>& queued : std::exchange(queued_, {})) run(queued);
}

void SimFollower::run(const std::vector<std::string>& words) {
  const std::string& name = words[0];
  // Like a Redis without search, this follower ignores the definitions of indexes.
  if (name == "EVAL" && words.size() > 3 && words[3].starts_with("FT.")) return;
  if (name == "SELECT") {
    db_ = static_cast<DbIndex>(parse_uint64(words.back()).value_or(0));
  } else if (name != "PING" && name != "FUNCTION" && name != "REPLCONF" &&
             !name.ends_with("PUBLISH")) {
    const resp::Value reply = data_->run(words, db_);
    if (reply.kind != resp::Value::Kind::error) return;
    problems_.push_back(
        fmt::format("{:.100} fails with {}", fmt::to_string(fmt::join(words, " ")), reply.text));
  }
}

}  // namespace quoris::sim
