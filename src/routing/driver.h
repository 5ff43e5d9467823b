// Driver: carries out plans (plan.h), and is the only sender of clients' requests.
//
// It owns what all commands have in common: the reply slot, pausing the connection, timeouts,
// cancellation when the client has gone, the errors of the cluster, statistics and tracing. Order
// and retries belong to the coordinator of cluster/data.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "base/byte_chain.h"
#include "base/table_sizes.h"
#include "routing/plan.h"
#include "routing/plan_recorder.h"
#include "server/connection/session.h"

namespace quoris::member {
class Requests;
}

namespace quoris::server {

class Connections;
class Exec;
class ReplyGroups;
class Runtime;
class SegmentJournal;
class SharedData;

class Driver {
 public:
  Driver(Runtime& runtime, Connections& connections, Exec& exec, SharedData& shared);
  ~Driver();

  // --- commands: each takes its place in the connection's output, and is answered there
  // Starts a plan. `timeout_ms` is for commands that wait for replicas; with 0 they wait until they
  // succeed or the node is isolated. The plan's writes get `rank`. The earlier replies in `held`
  // wait for the plan's.
  void run(Session& session, std::unique_ptr<Plan> plan, std::optional<int64_t> timeout_ms = {},
           WriteRank rank = WriteRank::plain, const Recording& recording = {},
           ByteChain&& held = {});

  // Starts a plan that has neither a slot nor a place in its connection's order. `on_reply` is not
  // called if the plan blocks its client. Call end_apart() when the command has its reply.
  void run_apart(Session& session, std::unique_ptr<Plan> plan, Consistency levels,
                 ReplyCallback on_reply);

  void end_apart(SessionId id) { apart_.erase(id); }

  // Sends one request and uses its response as the reply. Most commands need no more than this.
  void forward(Session& session, Request&& request);

  // Holds back the reply of a command that ran on this node until its consistency level is met.
  // `request` is sent to the new primary if a failover happens first.
  void settle(Session& session, Request&& request, const member::LocalRun& run, ByteChain&& reply,
              uint64_t began_ns);

  // Reserves a reply slot for a command that sends no request, and returns the function that fills
  // it. The reply also waits until this turn's writes are in the log.
  [[nodiscard]] std::function<void(std::string_view)> defer_reply(Session& session);

  // --- the order of a connection
  // Returns true if work of this kind need not wait for the session's earlier work.
  [[nodiscard]] bool may_start(const Session& session, member::Work kind);
  // Pauses the session until work of this kind may start. Returns false if it may start now.
  bool pause_until(Session& session, member::Work kind);

  // --- requests without a reply slot. The callback is never called from within the call.
  void send(Session& session, Request request, member::Ended ended);
  void send_all(Session& session, std::vector<Request> parts,
                std::function<void(std::vector<Response>&&)> ended);

  // Like send_all(), for the validation of a snapshot. Returns false instead if it is batched, and
  // this node has stored a hint since the first round.
  [[nodiscard]] bool send_validation(Session& session, std::vector<Request> checks,
                                     std::function<void(std::vector<Response>&&)> ended);

  // Resumes the plans that wait for the next event loop turn. REQUIRES: no command is running.
  void begin_turn();

  [[nodiscard]] bool has_work() const { return !next_turn_.empty(); }

  // Returns true if a write is in flight, even one whose connection has closed.
  [[nodiscard]] bool has_open_writes() const;

  // Makes the session's next EXEC run nothing, if it still watches keys.
  void spoil_watch(SessionId id);

  // Adds a request to the statistics. `took_ns` is the time until its reply could leave.
  void count(const AskedAt& asked, member::Outcome outcome, uint64_t took_ns);

  // Adds an error reply that this node has made itself, instead of a primary, to INFO errorstats.
  void count_error(std::string_view reply);

  // Returns true if the client routes commands to primaries itself (client mode `slots`).
  [[nodiscard]] bool routes_itself(const Session& session) const;

  // Shows an EXEC that has run in place in MONITOR.
  void record_exec(const Session& session) { recorder_.record_exec(session); }

  void report_tables(TableSizes& tables) const;

  // --- the bookkeeping of a request, which Segments and Bundles do for several commands at once
  void begin_writes(Session& session, uint32_t writes);
  void end_request(SessionId id, uint32_t writes, member::Outcome outcome);
  // Counts and ends all commands of the journal, which have succeeded.
  void end_all(SessionId id, const SegmentJournal& journal, uint64_t began_ns);
  // Counts and ends one command. If it has failed, the response gets its error.
  void end_one(SessionId id, const AskedAt& asked, uint64_t began_ns, Response& response);
  [[nodiscard]] uint64_t elapsed_ns(uint64_t began_ns);
  [[nodiscard]] std::string_view error_reply(member::Outcome outcome, SessionId id) const;

  [[nodiscard]] ReplyGroups& reply_groups() { return *reply_groups_; }

 private:
  struct Run;
  // A running plan, shared by the callbacks for its responses, its timeout and node isolation.
  using RunPtr = std::shared_ptr<Run>;

  [[nodiscard]] member::Requests& requests() const;
  [[nodiscard]] PlanContext context_of(const Run& run, const Session& session) const;
  void begin_record(Run& run, const Session& session, const Recording& recording, Step& first);
  void end_record(Run& run, const Session& session, const step::Reply& reply);
  void take_step(const RunPtr& run, Session& session, Step next);
  void send_split_read(const RunPtr& run, Session& session, step::SendSplitRead read);
  void validate_split_read(const RunPtr& run, Session& session, std::vector<Request> checks);
  void await_writes(const RunPtr& run, Session& session);
  void send_pop(const RunPtr& run, Session& session, Request&& request);
  [[nodiscard]] bool pop_in_place(const RunPtr& run, Session& session, step::SendPop& pop);
  void cancel_on_hang_up(const RunPtr& run, PartitionIndex partition, uint64_t waited_us);
  void ask_fsync(const RunPtr& run, uint64_t timeout_us);
  void resume(const RunPtr& run, Responses responses);
  void finish(Run& run, std::string_view reply);
  void fill_slot(Run& run, std::string_view reply);

  // `began_ns` is the current time, or 0 to read the clock.
  template <class Callback>
  void submit(Session& session, Request&& request, Callback callback, uint64_t began_ns = 0);
  // Counts the request as open, and wraps `callback` in the bookkeeping for the response.
  template <class Callback>
  [[nodiscard]] member::Ended track(Session& session, const Request& request, uint64_t began_ns,
                                    Callback callback);
  // Sets the ScriptOptions of a request that runs a script, and wraps `ended` as they require.
  void prepare_script(const Session& session, member::Command& command, member::Ended& ended);
  // Makes the sequencer tell whether the call of a redirected script stays in its partition.
  void observe_stay(member::Command& command, member::Ended& ended);

  Runtime& runtime_;
  Connections& connections_;
  Exec& exec_;
  SharedData& shared_;
  PlanRecorder recorder_;
  std::unique_ptr<ReplyGroups> reply_groups_;
  std::vector<RunPtr> next_turn_;
  size_t open_writes_ = 0;
  std::set<SessionId> apart_;  // from run_apart()
  uint64_t ended_ns_ = 0;      // when elapsed_ns() last read the clock, in turn `ended_turn_`
  uint64_t ended_turn_ = 0;
};

}  // namespace quoris::server
