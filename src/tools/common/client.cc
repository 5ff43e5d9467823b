#include "tools/common/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/join_strings.h"
#include "base/units.h"
#include "resp/refusals.h"
#include "tools/common/replies.h"

namespace quoris::tools {

Client::Client(Edge edge, Options options, std::function<void()> on_wait)
    : edge_(std::move(edge)), options_(std::move(options)), on_wait_(std::move(on_wait)) {}

// A step without a `failure` text is optional.
Status Client::handshake_step(std::initializer_list<std::string_view> words,
                              std::string_view failure) {
  return judge_handshake(connection_->ask(words), failure);
}

Status Client::judge_handshake(const Result<resp::Value>& reply, std::string_view failure) {
  if (!reply) return reply.error();
  const std::string_view error = resp::error_in(*reply);
  const bool is_turned_away =
      error.starts_with("ERR max number") || error.starts_with("DENIED") ||
      error.starts_with("OOM this node has no memory for another connection");
  if (resp::passes(error) || is_turned_away) return connection_->close(error);
  // The TLS port and the cluster port explain themselves, and then hang up.
  if (error.starts_with("ERR this ") && error.find(" port") != std::string_view::npos) {
    return Error{Errc::invalid_argument, connection_->close(error).message};
  }
  if (error.empty() || failure.empty()) return ok();
  const bool needs_no_password = error.starts_with("ERR AUTH <password> called without") ||
                                 error.starts_with("ERR Client sent AUTH, but no password");
  if (needs_no_password && options_.is_password_optional) return ok();
  connection_->close(error);
  return Error{Errc::invalid_argument, fmt::format("{}: {}", failure, error)};
}

Status Client::connect() {
  if (connection_) return ok();
  ++connections_;
  connection_ = std::make_unique<Connection>(edge_, address(), options_.silence_us, on_wait_);
  Status done = ok();
  if (!options_.user.empty()) {
    done = handshake_step({"AUTH", options_.user, options_.password}, "login failed");
  } else if (!options_.password.empty()) {
    done = handshake_step({"AUTH", options_.password}, "authentication failed");
  }
  if (!done) return done;
  if (options_.mode != Mode::whole) {
    done = handshake_step({"CLIENT", "NO-TOUCH", "ON"}, {});
  } else if (!options_.cluster_id.empty()) {
    done = enter_cluster();
  } else {
    done = ask_for_all_keys();
  }
  if (done && is_relaxed_) done = ask_for_relaxed_order();
  if (options_.mode == Mode::importing) connection_->prefix_asking();
  if (!done || db_ == DbIndex{0}) return done;
  return handshake_step({"SELECT", std::to_string(raw(db_))}, "cannot select the database");
}

// After ASKING, a Quoris node that redirects other clients serves this one itself. Without it, a
// scan there would silently cover only that node's keys.
Status Client::ask_for_all_keys() {
  const Result<resp::Value> asked = connection_->ask({"ASKING"});
  Status done = judge_handshake(asked, {});
  if (!done || !resp::error_in(*asked).starts_with("NOPERM")) return done;
  const Result<resp::Value> info = connection_->ask({"INFO", "server"});
  if (!info) return info.error();
  if (info_field(*info, "quoris_version").empty()) return ok();
  const Result<resp::Value> probe = connection_->ask({"EXISTS", "{a}", "{b}"});
  if (!probe) return probe.error();
  const std::string_view error = resp::error_in(*probe);
  if (!error.starts_with("CROSSSLOT") && !error.starts_with("MOVED")) return ok();
  return Error{
      Errc::invalid_argument,
      connection_->close("this port serves only some slots; give the user +asking").message};
}

Status Client::enter_cluster() {
  const Result<resp::Value> info = connection_->ask({"INFO", "cluster"});
  if (!info) return info.error();
  if (info_field(*info, "cluster_id") != options_.cluster_id) {
    return connection_->close("it is no member of the cluster");
  }
  // In mode `single`, a node neither redirects nor accepts ASKING.
  const bool is_single = info_field(*info, "cluster_enabled") == "0";
  Status done = is_single ? ok() : handshake_step({"ASKING"}, "ASKING");
  if (!done) return done;
  return handshake_step({"CONSISTENCY", "READ", "QUORUM", "WRITE", "QUORUM"}, "CONSISTENCY");
}

// An error costs only speed. Older releases lack the word, and a user may lack the command.
Status Client::ask_for_relaxed_order() {
  return handshake_step({"CONSISTENCY", "ORDER", "RELAXED"}, {});
}

Status Client::relax_order(const resp::Value& info) {
  if (info_number(info, "cluster_partitions") <= 1 || std::exchange(is_relaxed_, true)) return ok();
  return retry([this](Connection& /*connection*/) { return ask_for_relaxed_order(); });
}

void Client::pin_cluster(const std::string& id, const std::vector<HostPort>& members) {
  if (std::exchange(options_.cluster_id, id) != id) connection_.reset();
  const HostPort current = address();
  std::vector<HostPort>& addresses = options_.addresses;
  addresses.resize(1);
  if (current != addresses.front()) addresses.push_back(current);
  next_address_ = addresses.size() - 1;
  for (const HostPort& member : members) {
    if (std::ranges::count(addresses, member) == 0) addresses.push_back(member);
  }
}

bool Client::is_transient(std::string_view error) const {
  if (error.empty()) return false;
  if (is_redirect(error)) return options_.mode != Mode::whole;
  if (error.starts_with("READONLY ") || error.starts_with("BUSY ")) return options_.awaits_master;
  return resp::passes(error);
}

void Client::note_progress() {
  progress_us_ = edge_.monotonic_us();
  problem_.clear();
}

Status Client::retry(const std::function<Status(Connection&)>& attempt) {
  constexpr uint64_t kFirstBackoffUs = 100'000;
  constexpr uint64_t kBackoffMaxUs = 2'000'000;
  const size_t addresses = options_.addresses.size();
  note_progress();
  std::string refusal;  // often explains why the server hangs up later
  size_t lost = 0;
  size_t rejections = 0;
  for (uint64_t pause_us = kFirstBackoffUs;; pause_us = std::min(2 * pause_us, kBackoffMaxUs)) {
    Status done = connect();
    if (done) done = attempt(*connection_);
    if (done) {
      problem_.clear();
      return done;
    }
    const std::string why = done.error().message;
    if (is_transient(why)) done = Error{Errc::io, why};
    if (done.error().code == Errc::io && !is_redirect(why)) ++failures_;
    // The name may lead to a new master by now, and another member may still have a majority.
    if (why.starts_with("READONLY ") || !options_.cluster_id.empty()) connection_->close(why);
    rejections = connection_->is_rejected() ? rejections + 1 : 0;
    if (!connection_->is_open()) {
      connection_.reset();
      next_address_ = (next_address_ + 1) % addresses;
      ++lost;
    }
    if (done.error().code != Errc::io || rejections >= addresses) return done;
    problem_ = done.error().message;
    if (resp::passes(problem_)) {
      refusal = problem_;
    } else if (!refusal.empty()) {
      problem_ += ", after " + refusal;
    }
    const bool has_tried_all = connection_ || lost >= addresses;
    if (has_tried_all && edge_.monotonic_us() >= progress_us_ + options_.patience_us) {
      if (options_.patience_us == 0) return done;
      return Error{Errc::io, fmt::format("no progress for {} s. Last error: {}",
                                         options_.patience_us / 1'000'000, problem_)};
    }
    edge_.pause(pause_us);
    on_wait_();
  }
}

Result<std::vector<resp::Value>> Client::pipeline(size_t count,
                                                  const std::function<void(Connection&)>& send) {
  std::vector<resp::Value> replies;
  replies.reserve(count);
  const Status done = retry([&](Connection& connection) -> Status {
    send(connection);
    Status transient = ok();
    for (replies.clear(); replies.size() < count;) {
      Result<resp::Value> reply = connection.receive();
      if (!reply) return transient ? reply.error() : transient.error();
      const std::string_view error = resp::error_in(*reply);
      if (is_transient(error)) transient = Error{Errc::io, std::string(error)};
      replies.push_back(std::move(reply).value());
    }
    return transient;
  });
  if (!done) return done.error();
  return replies;
}

Result<resp::Value> Client::call(std::span<const std::string_view> words) {
  auto replies = pipeline(1, [words](Connection& connection) { connection.send(words); });
  if (!replies) return replies.error();
  return std::move(replies->front());
}

Result<resp::Value> Client::query(std::initializer_list<std::string_view> words) {
  Result<resp::Value> reply = call(words);
  if (!reply || resp::error_in(*reply).empty()) return reply;
  return Error{Errc::invalid_argument,
               fmt::format("{}: {}", join_strings(words, " "), resp::error_in(*reply))};
}

Status Client::select(DbIndex db) {
  if (db == db_) return ok();
  const Result<resp::Value> reply = call({"SELECT", std::to_string(raw(db))});
  if (!reply) return reply.error();
  if (const std::string_view error = resp::error_in(*reply); !error.empty()) {
    return Error{refuses_request_only(error) ? Errc::unsupported : Errc::invalid_argument,
                 std::string(error)};
  }
  db_ = db;
  return ok();
}

bool refuses_request_only(std::string_view error) {
  constexpr auto kCodes =
      std::to_array<std::string_view>({"ERR", "OOM", "NOPERM", "WRONGTYPE", "EXECABORT"});
  return std::ranges::find(kCodes, error.substr(0, error.find(' '))) != kCodes.end();
}

bool ProgressTimer::is_due() {
  if (clock_.monotonic_ns() < last_ns_ + 2 * kNsPerSecond) return false;
  last_ns_ = clock_.monotonic_ns();
  return true;
}

}  // namespace quoris::tools
