// Tracking: tells connections that keep values (CLIENT TRACKING) which of their keys have changed.
//
// It listens to the batches of the outbox, so whatever changes a key is seen: commands, expiry,
// eviction, writes that other nodes owed. What a client has read is remembered until it changes;
// prefixes are told once a turn. A client's own command is answered first, then come the messages
// that it has caused.
// In a cluster the primaries of keys tell the nodes that have such clients. Reads are remembered
// when they are sent, so a change that overtakes the answer counts as well: the message stands
// behind the place of the reply. A script's reads are known only from its answer, and those that
// may have changed since it was sent are invalidated at once.
//
// Limits: `tracking-table-max-keys`, and a share of the memory that the data leaves. Above them,
// random keys are invalidated.
// Source: redis.io, "Client-side caching in Redis"; the order of messages is redis-server 7.0.15's.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/table_sizes.h"
#include "cluster/member/contract/executor.h"
#include "command/table.h"
#include "server/connection/client_tracking.h"
#include "server/exec/tracking/broadcasts.h"
#include "server/exec/tracking/recent_changes.h"
#include "server/exec/tracking/tracked_keys.h"
#include "store/write/outbox.h"

namespace quoris::server {

class Connections;
class Exec;
class Runtime;
class Session;
class Storage;

class Tracking final : public store::BatchListener {
 public:
  using Arguments = std::span<const std::string_view>;

  Tracking(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec)
      : runtime_(runtime), storage_(storage), connections_(connections), exec_(exec) {}

  // Some client keeps values, or did until lately. While it is false, tracking costs a branch.
  [[nodiscard]] bool is_on() const { return is_on_; }

  struct Options {
    SessionId redirect{0};
    bool is_broadcast = false;
    bool is_opt_in = false;
    bool is_opt_out = false;
    bool is_no_loop = false;
    std::vector<std::string_view> prefixes = {};
  };

  void enable(Session& session, const Options& options);
  void disable(Session& session);
  // The session is going away.
  void forget(Session& session);

  // --- commands ---------------------------------------------------------------------------------
  // A session's own command runs; end() tells what it has changed of what its client keeps.
  void begin(Session& session);
  void end(Session& session);

  // The command is over, and with it what CLIENT CACHING has said for it or for its transaction.
  // Null: there is none of that name.
  static void end_caching(Session& session, const command::Command* command);

  // A command has run: its changes so far, then its reads, in this order. REQUIRES: is_on().
  void note_call(const command::Command& command, Arguments arguments);

  // The open batch of the outbox was cut to `size` mutations.
  void note_truncated(size_t size);

  // --- in a cluster -----------------------------------------------------------------------------
  // A command of the session was sent to the primary of its keys. REQUIRES: is_on().
  void note_sent(Session& session, const command::Command& command, Arguments arguments);
  // It was answered without the primary. REQUIRES: is_on().
  void note_unfollowed(Session& session, const command::Command& command, Arguments arguments);

  // Returns true if the node that runs the session's next script must report the keys it reads.
  [[nodiscard]] bool needs_script_reads(const Session& session) const;

  // Returns the moment to pass to note_script_reads() for a script sent now. REQUIRES: is_on().
  [[nodiscard]] RecentChanges::Moment now() const { return recent_->now(); }

  // Tracks the keys that a script has read on another node. No keys means too many to report.
  void note_script_reads(SessionId reader, RecentChanges::Moment sent,
                         std::span<const std::string> keys);

  // A command of another node's client runs, who may want to hear nothing of its changes.
  void set_remote_client(const member::Requester& client) { far_client_ = client; }

  // As member::Executor has it.
  [[nodiscard]] member::Requester requester() const;
  void on_changed(const member::ChangedKeys& changed);

  // Data is shared from now on: other nodes are told whether this one has such clients.
  void follow_others();

  // --- time -------------------------------------------------------------------------------------
  // Messages about prefixes. REQUIRES: no command runs.
  void end_turn();
  void tick();

  // --- figures ----------------------------------------------------------------------------------
  [[nodiscard]] size_t clients() const { return clients_.size(); }

  [[nodiscard]] size_t keys() const { return table_ ? table_->keys() : 0; }

  [[nodiscard]] size_t items() const { return table_ ? table_->items() : 0; }

  [[nodiscard]] size_t prefixes() const { return broadcasts_.size(); }

  [[nodiscard]] size_t memory() const { return table_ ? table_->memory() + sizeof *recent_ : 0; }

  [[nodiscard]] uint64_t memory_limit() const;

  // --- store::BatchListener ---------------------------------------------------------------------
  void on_batch(std::span<const store::Mutation> batch) override;

  void on_turn_end() override {}

  void report_tables(TableSizes& tables) const {
    tables.add("tracking_clients", known_);
    tables.add("tracking_flushes", emptied_ns_.size());
    tables.add("tracking_items", items());
    tables.add("tracking_keys", keys());
    tables.add("tracking_prefixes", prefixes());
  }

 private:
  // A key that has changed; nothing: all of them.
  using Key = std::optional<std::string_view>;

  void listen();
  void remember(SessionId reader, const command::Command& command, Arguments arguments);
  void remember(SessionId reader, std::string_view key);
  // Returns true if the key's primary is known to send invalidations to this node.
  [[nodiscard]] bool is_notified_of(std::string_view key) const;
  // A client of this node, as changes name it.
  [[nodiscard]] member::Requester own_client(SessionId id) const;
  [[nodiscard]] member::Requester running() const;
  // The part of the open batch that was not looked at yet.
  void look(std::span<const store::Mutation> batch, bool is_by_script);
  void note_change(std::string_view key, const member::Requester& by,
                   const member::Requester& told_by);
  void tell_readers(std::string_view key, const member::Requester& by);
  void drop_all();
  // Tells the client to drop its whole cache, unless that only repeats the last message.
  void tell_dropped(Session& session);
  [[nodiscard]] bool is_over_limit() const;
  void keep_limit();
  void sweep(size_t budget);
  // Now, or behind the reply that the session waits for.
  void tell(Session& session, Key key);
  void send(Session& session, Key key);
  // `keys`: an array as both protocols write it; nothing: null.
  void send_keys(Session& session, std::optional<std::string_view> keys);
  void tell_broken(Session& session);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  bool is_on_ = false;
  Session* current_ = nullptr;  // whose own command runs
  member::Requester far_client_;
  std::map<SessionId, Session*> clients_;  // with tracking on
  size_t known_ = 0;                       // sessions that have ever had it on
  std::unique_ptr<TrackedKeys> table_;     // null until the first client
  std::unique_ptr<RecentChanges> recent_;  // exists together with table_
  // In a cluster: when each client was told to drop its cache, if it has read nothing since.
  std::map<SessionId, uint64_t> emptied_ns_;
  Broadcasts broadcasts_;
  uint64_t bytes_max_ = 0;   // memory_limit(), as of the last turn
  SessionId overflowed_{0};  // its running command has read more keys than the table may take
  std::vector<std::optional<std::string>> pending_;  // for the current session, behind its reply
  size_t looked_at_ = 0;                             // mutations of the open batch
  std::optional<DbIndex> flushed_;                   // the last database of a FLUSHALL so far
  bool has_dropped_ = false;                         // in this turn, and nothing was read since
  size_t effort_ = 0;                                // how often the limit was missed in a row
};

}  // namespace quoris::server
