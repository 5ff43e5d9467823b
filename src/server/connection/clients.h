// Clients: the connections of clients, each with its session, from accept() until they are closed.
//
// Clients also keeps commands that wait, feeds MONITOR, and closes idle connections (`timeout`).
//
// Invariants: while the node lives, only reap() destroys sessions. Limits: `maxclients`; one
// command of a session waits at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/stream.h"
#include "server/connection/monitor_line.h"
#include "server/connection/session.h"

namespace quoris::server {

class Connections;
class Dismissal;
class Runtime;

class Clients final : public StreamAcceptor {
 public:
  Clients(Runtime& runtime, Connections& connections);
  ~Clients() override;

  // --- StreamAcceptor ---------------------------------------------------------------------------
  StreamHandler* accept(std::unique_ptr<Stream> stream) override;
  void on_unserved() override;

  // Like accept(), for a connection to any kind of port.
  StreamHandler* accept_at(ClientPort port, std::unique_ptr<Stream> stream);

  // --- sessions ---------------------------------------------------------------------------------
  // Gives later sessions ids from the node's own range, so that ids are unique in a cluster.
  void use_ids_of(NodeNumber node) { next_id_ += raw(node) * kIdsPerNode; }

  // Returns the node whose range has the id, or node 0.
  [[nodiscard]] static NodeNumber node_of(SessionId id) {
    const uint64_t node = raw(id) / kIdsPerNode;
    return static_cast<NodeNumber>(node <= UINT16_MAX ? node : 0);
  }

  // Takes a client that is served whatever the limits are.
  Session& open(std::unique_ptr<Stream> stream);

  [[nodiscard]] size_t count() const { return sessions_.size(); }

  // Connections to `sentinel-port` have no session. They count against `maxclients`, but give way
  // to new connections.
  class Guests {
   public:
    virtual ~Guests() = default;
    [[nodiscard]] virtual size_t size() const = 0;
    // Closes one connection at once. REQUIRES: size() > 0.
    virtual void displace_one() = 0;
  };

  void set_guests(Guests* guests) { guests_ = guests; }

  [[nodiscard]] SessionId take_id() { return SessionId{next_id_++}; }

  [[nodiscard]] size_t count_on_all_ports() const {
    return count() + (guests_ != nullptr ? guests_->size() : 0);
  }

  // Returns false if a new connection must be dropped. It has then been told why.
  [[nodiscard]] bool admit(Stream& stream);

  // All sessions, in the order of their ids.
  [[nodiscard]] std::vector<Session*> all();

  // Returns an id that no session exceeds now, and that every later session exceeds.
  [[nodiscard]] SessionId last_id() const { return SessionId{next_id_ - 1}; }

  // The session with this id. Null: it is gone.
  [[nodiscard]] Session* find(SessionId id);

  // Adds a session that has parsed commands: they run in this turn if it still runs commands, else
  // in the next one.
  void mark_ready(Session& session);

  // The sessions that have commands to run. CommandBatches takes them out.
  [[nodiscard]] std::vector<Session*>& ready() { return ready_; }

  // Destroys all sessions without notice, because the node is being destroyed.
  void drop_all() {
    found_ = {};
    sessions_.clear();
  }

  // Lets the session read and execute again, and its reply leave.
  void wake(Session& session);

  // Notes that the connection is closed, or is to be. reap() destroys the session at the turn's
  // end, or when all that a client sent before it hung up has run.
  void note_closed(Session& session) { closed_.push_back(session.id()); }

  void note_input_ended(Session& session);

  [[nodiscard]] bool has_closed() const { return !closed_.empty(); }

  // Destroys the sessions whose connections are closed. REQUIRES: no command runs.
  void reap();

  // Checks limits and `timeout`, of all sessions within a second. Called `hz` times a second.
  void tick();

  // --- commands that wait -----------------------------------------------------------------------
  // Lets the session's command wait until unblock() or for `timeout_ms` (0: for ever). `on_end`
  // writes its reply. `bytes`: memory of what is kept of the command meanwhile.
  // REQUIRES: the session is not blocked, and NodeContext::may_block().
  void block(Session& session, int64_t timeout_ms,
             std::function<void(resp::ReplyWriter&, UnblockReason)> on_end, size_t bytes = 0);
  void unblock(Session& session, UnblockReason reason);
  // Like unblock(), but only notes the reason while Blocked::is_taking is set.
  void interrupt(Session& session, UnblockReason reason);

  // Number of blocked clients, those that CLIENT PAUSE holds back included.
  [[nodiscard]] size_t blocked_count() const;

  [[nodiscard]] size_t blocked_with_timeout() const { return blocked_with_timeout_; }

  // --- MONITOR ----------------------------------------------------------------------------------
  void add_monitor(Session& session);
  void remove_monitor(Session& session);

  [[nodiscard]] bool has_monitors() const { return !monitors_.empty() || remote_monitors_; }

  void feed_monitors(const MonitorLine& line);

  // Receives each command for the monitors of other nodes. Empty if there are none.
  using RemoteMonitors = std::function<void(const MonitorLine&)>;

  void set_remote_monitors(RemoteMonitors feed) { remote_monitors_ = std::move(feed); }

  [[nodiscard]] bool has_cluster_monitors() const;
  // Sends an encoded line of another node to the sessions in MONITOR CLUSTER.
  void feed_cluster_monitors(std::string_view line);

  // --- dismissal --------------------------------------------------------------------------------
  // Closes the connection in an orderly way (dismissal.h). A second call does nothing.
  void dismiss(Session& session);

  [[nodiscard]] Dismissal& dismissal() { return *dismissal_; }

  // Dismisses clients and refuses new ones, because the node departs from its cluster. Called again
  // and again until the node is removed. False: the node waits for no client any more.
  [[nodiscard]] bool let_go();

 private:
  // All ids stay below 2^53, because some clients store numbers as doubles.
  static constexpr uint64_t kIdsPerNode = 100'000'000'000;

  void destroy(Session& session);
  void check(Session& session);
  void stop_timeout(Blocked& blocked);
  void feed_monitor(Session& session, std::string_view line);

  Runtime& runtime_;
  Connections& connections_;
  std::unique_ptr<Dismissal> dismissal_;
  std::map<SessionId, std::unique_ptr<Session>> sessions_;
  std::array<Session*, 256> found_{};  // caches find(), by id
  std::vector<Session*> ready_;
  std::vector<SessionId> closed_;
  std::vector<Session*> monitors_;
  RemoteMonitors remote_monitors_;
  Guests* guests_ = nullptr;
  size_t blocked_ = 0;
  size_t blocked_with_timeout_ = 0;
  uint64_t next_id_ = 1;
  SessionId checked_{0};           // the last session that tick() has checked
  uint64_t let_go_by_ns_ = 0;      // let_go() waits for clients until then
  uint64_t refuses_until_ns_ = 0;  // accept() refuses new clients until then
};

}  // namespace quoris::server
