// Client: how every subcommand talks to a server, or to a cluster through any of its nodes.
//
// It logs in, selects the database, and retries after a transient error or a lost connection, at
// the next address if there are several, until nothing has succeeded for a while. Calls block.
#pragma once

#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/host_port.h"
#include "base/ids.h"
#include "tools/common/connection.h"
#include "tools/common/sinks.h"

namespace quoris::tools {

class Client {
 public:
  // A cluster that has lost a node, or restarts one after the other, is back long before.
  static constexpr uint64_t kPatienceUs = 60'000'000;

  // Nodes answer within seconds, if only with an error, but a very large value takes its time.
  static constexpr uint64_t kSilenceUs = 30'000'000;

  using Edge = ClientEnvironment;

  // A node of a Redis Cluster redirects. It serves a slot that it imports only after ASKING.
  enum class Mode : uint8_t { whole, shard, importing };

  struct Options {
    std::vector<HostPort> addresses;     // at least one
    std::string user = {};               // empty: the default one
    std::string password;                // empty: none
    uint64_t patience_us = kPatienceUs;  // each address is tried at least once
    uint64_t silence_us = kSilenceUs;
    bool is_password_optional = false;  // it may be meant for another server
    bool awaits_master = false;         // READONLY and BUSY count as transient
    Mode mode = Mode::whole;
    std::string cluster_id = {};  // see pin_cluster()

    // Returns the same options for one other address.
    [[nodiscard]] Options at(const HostPort& address) const {
      Options other = *this;
      other.addresses = {address};
      return other;
    }
  };

  // `on_wait` is called now and then while this waits.
  Client(Edge edge, Options options, std::function<void()> on_wait);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Repeats `attempt` while it fails with Errc::io. A failed attempt must leave no reply unread,
  // unless it closes the connection.
  [[nodiscard]] Status retry(const std::function<Status(Connection&)>& attempt);

  // Restarts the time limit of the running retry().
  void note_progress();

  // Returns the reply, which may be a permanent error of the server's.
  [[nodiscard]] Result<resp::Value> call(std::span<const std::string_view> words);

  [[nodiscard]] Result<resp::Value> call(std::initializer_list<std::string_view> words) {
    return call(std::span(words.begin(), words.size()));
  }

  // Like call(), but an error of the server's is an error too, and names the command.
  [[nodiscard]] Result<resp::Value> query(std::initializer_list<std::string_view> words);

  // Like call(), for the `count` commands that `send` writes. They may all be repeated.
  [[nodiscard]] Result<std::vector<resp::Value>> pipeline(
      size_t count, const std::function<void(Connection&)>& send);

  // Errc::unsupported: the server has no such database, or this user may not select it.
  [[nodiscard]] Status select(DbIndex db);

  // Adds the members of a Quoris cluster as fallbacks. New connections use QUORUM, and reject other
  // clusters, because behind a tunnel a member's address may lead anywhere.
  void pin_cluster(const std::string& id, const std::vector<HostPort>& members);

  // If `info` is the INFO of a sharded Quoris cluster, lets that run this client's pipelines on all
  // nodes at once. Commands on one key keep their order.
  [[nodiscard]] Status relax_order(const resp::Value& info);

  // Returns whether a command that got this error should be repeated.
  [[nodiscard]] bool is_transient(std::string_view error) const;

  [[nodiscard]] DbIndex database() const { return db_; }

  // The number of attempts that have failed with Errc::io, other than by a redirect.
  [[nodiscard]] uint64_t failures() const { return failures_; }

  [[nodiscard]] const std::function<void()>& on_wait() const { return on_wait_; }

  // The address that has answered the last call.
  [[nodiscard]] const HostPort& address() const { return options_.addresses[next_address_]; }

  // Why the client is retrying; empty if it isn't.
  [[nodiscard]] const std::string& problem() const { return problem_; }

  // The number of connections that were opened so far.
  [[nodiscard]] uint64_t connections() const { return connections_; }

  [[nodiscard]] const Edge& edge() const { return edge_; }

  [[nodiscard]] const Options& options() const { return options_; }

 private:
  [[nodiscard]] Status connect();
  [[nodiscard]] Status enter_cluster();
  [[nodiscard]] Status ask_for_all_keys();
  [[nodiscard]] Status ask_for_relaxed_order();
  [[nodiscard]] Status judge_handshake(const Result<resp::Value>& reply, std::string_view failure);
  [[nodiscard]] Status handshake_step(std::initializer_list<std::string_view> words,
                                      std::string_view failure);

  Edge edge_;
  Options options_;
  std::function<void()> on_wait_;
  std::unique_ptr<Connection> connection_;
  uint64_t connections_ = 0;
  uint64_t failures_ = 0;
  size_t next_address_ = 0;
  DbIndex db_{0};
  std::string problem_;
  uint64_t progress_us_ = 0;
  bool is_relaxed_ = false;
};

[[nodiscard]] inline bool is_redirect(std::string_view error) {
  return error.starts_with("MOVED ") || error.starts_with("ASK ");
}

// Tells errors about one request from those that any request would get, like READONLY or MOVED.
[[nodiscard]] bool refuses_request_only(std::string_view error);

// Tells when the next line of progress is due.
class ProgressTimer {
 public:
  explicit ProgressTimer(Clock& clock) : clock_(clock), last_ns_(clock.monotonic_ns()) {}

  [[nodiscard]] bool is_due();

 private:
  Clock& clock_;
  uint64_t last_ns_;
};

}  // namespace quoris::tools
