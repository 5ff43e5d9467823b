// Caller: for whom a command runs.
//
// That is a client of this node, whose Session is a Caller, or a client of another node that has
// forwarded the request: a ForwardedCaller. Commands on data see nothing else of a client.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/consistency.h"
#include "base/ids.h"
#include "command/data_context.h"
#include "persistence/log_position.h"
#include "resp/reply_writer.h"
#include "server/runtime/caller_policy.h"

namespace quoris::access {
class User;
}

namespace quoris::server {

class LinkHooks;
class ScriptReads;
class Session;

// The kind of port that a client has connected to. TLS makes no difference here.
enum class ClientPort : uint8_t { usual, slots, slots_replica };

class Caller {
 public:
  using Position = persistence::LogPosition;

  // `session`: the caller's connection to this node. Null if it has none.
  explicit Caller(Session* session) : session_(session) {}

  virtual ~Caller() = default;
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  // Null: the request was forwarded.
  [[nodiscard]] Session* session() const { return session_; }

  // Like session(), but a LocalCaller returns the session of its client.
  [[nodiscard]] virtual Session* client_session() const { return session_; }

  [[nodiscard]] bool is_on_slots_port() const { return port != ClientPort::usual; }

  DbIndex db{0};
  ClientPort port = ClientPort::usual;
  // True: `db` is a keyspace of a partition (store/partition_layout.h). False: it is the number of
  // the database that the client has selected.
  bool is_in_partition = false;
  std::span<const DbIndex> databases;  // of a batched read, as in DataContext::Parts
  resp::Protocol protocol = resp::Protocol::resp2;
  bool no_touch = false;  // CLIENT NO-TOUCH
  CallerPolicy policy;
  // What has expired is hidden from the caller and not removed: the data is not this node's to
  // change.
  bool keeps_expired = false;
  // A script that needs another partition is undone, and sets `is_redirected`. Otherwise it fails.
  bool may_redirect = false;
  bool is_redirected = false;
  bool ignores_script_cache = false;    // EVALSHA finds only the scripts sent with the request
  ScriptReads* script_reads = nullptr;  // if set, it collects the keys that scripts read
  // Takes the wait of a command whose caller has no session. Null: such a command may not wait.
  command::Blocker* blocker = nullptr;
  // The call is counted elsewhere: this is a part of a split command, or a retry of a blocked one.
  bool is_counted_elsewhere = false;
  bool is_part = false;  // of a split command, whose errors the client's node counts too
  // The command ends later or elsewhere, and enters the histogram and the logs there.
  bool is_unfinished = false;
  Consistency consistency;
  // The user whose rules hold for what the caller runs. Null: he may do everything. Changed by
  // Rights.
  const access::User* bound_by = nullptr;

  // Null unless this is the session of a cluster's fenced REPLICAOF link.
  LinkHooks* link = nullptr;

  // The connection whose client debugs the caller's scripts (SCRIPT DEBUG). Null: nobody does.
  Session* debugged_by = nullptr;

  // As SLOWLOG and MONITOR show the client: "127.0.0.1:54321", and the name of CLIENT SETNAME.
  [[nodiscard]] virtual std::string_view address() const = 0;
  [[nodiscard]] virtual std::string_view name() const = 0;

  // Tells other nodes whose changes these are, for a client that wants to hear nothing of its own
  // (CLIENT TRACKING NOLOOP). 0: for others it doesn't matter.
  [[nodiscard]] virtual uint64_t number_for_others() const { return 0; }

  // The caller's EXEC is running: none of its commands may wait, and time stands still for them.
  [[nodiscard]] bool in_exec() const { return in_exec_; }

  void set_in_exec(bool in_exec) { in_exec_ = in_exec; }

  // What the caller's next reply tells of must be acknowledged by the log up to `position` before
  // the reply leaves.
  void await_log(Position position) {
    reply_awaits_ = reply_awaits_ || position > Position{0};
    hold_output(position);
  }

  // Like await_log(), for output that is no reply.
  void hold_output(Position position) {
    if (position > awaits_) awaits_ = position;
  }

  // The reply of the command that ran last waits for the log. Forgets it.
  [[nodiscard]] bool take_reply_awaits() { return std::exchange(reply_awaits_, false); }

  // The position that the reply waits for. Durability::kThisTurn stands for the end of the turn in
  // which the command ran.
  [[nodiscard]] Position awaited() const { return awaits_; }

  // The same, and forgets it.
  [[nodiscard]] Position take_awaited() { return std::exchange(awaits_, Position{0}); }

 private:
  Session* session_;
  Position awaits_{0};
  bool reply_awaits_ = false;
  bool in_exec_ = false;
};

// A client of this node whose command runs on a partition that this node leads.
class LocalCaller final : public Caller {
 public:
  // `client` outlives this.
  LocalCaller(const Caller& client, DbIndex keyspace) : Caller(nullptr), client_(client) {
    db = keyspace;
    is_in_partition = true;
    protocol = client.protocol;
    no_touch = client.no_touch;
    policy = client.policy;
    consistency = client.consistency;
    bound_by = client.bound_by;
    debugged_by = client.debugged_by;
  }

  [[nodiscard]] Session* client_session() const override { return client_.session(); }

  [[nodiscard]] std::string_view address() const override { return client_.address(); }

  [[nodiscard]] std::string_view name() const override { return client_.name(); }

 private:
  const Caller& client_;
};

class ForwardedCaller final : public Caller {
 public:
  // The bytes of `address` and `name` must outlive this object.
  ForwardedCaller(std::string_view address, std::string_view name)
      : Caller(nullptr), address_(address), name_(name) {}

  [[nodiscard]] std::string_view address() const override { return address_; }

  [[nodiscard]] std::string_view name() const override { return name_; }

 private:
  std::string_view address_;
  std::string_view name_;
};

}  // namespace quoris::server
