// Router: the way of clients' commands to the primaries of their keys, from any node of a cluster
// that keeps its data together.
//
// Each command takes a place in its connection's output and is answered there, while later ones of
// the same connection go on. Those for one partition run in the order in which they were sent.
// A command with keys in two slots is refused, unless it can be split (scatter.h) or the cluster
// has one partition only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/member/contract/request.h"
#include "command/table.h"
#include "resp/reply_writer.h"
#include "server/connection/replies.h"
#include "server/exec/command_router.h"
#include "server/exec/planned_key.h"
#include "server/routing/convergence.h"
#include "server/routing/hinted_handoff.h"
#include "server/routing/remote_transactions.h"
#include "server/routing/remote_waits.h"
#include "server/routing/replica_waits.h"
#include "server/routing/scatter.h"
#include "server/stats/level_counts.h"

namespace quoris::member {
class Member;
class Replication;
}  // namespace quoris::member

namespace quoris::server {

class Connections;
class Exec;
class Runtime;
class Session;
class SharedData;
class Storage;

class Router final : public CommandRouter {
 public:
  Router(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec,
         SharedData& shared, member::Member& cluster, member::Replication& replication)
      : runtime_(runtime),
        storage_(storage),
        connections_(connections),
        exec_(exec),
        shared_(shared),
        cluster_(cluster),
        replication_(replication),
        scatter_(runtime, connections, *this),
        transactions_(runtime, storage, connections, exec, *this),
        waits_(runtime, connections, exec, shared, *this),
        replica_waits_(runtime, connections, shared, *this),
        hinted_handoff_(runtime, storage, connections, exec, replication),
        convergence_(runtime, connections, shared, *this) {}

  [[nodiscard]] Routed route(Session& session, const command::Command& command,
                             std::span<const std::string_view> arguments, PlannedKey key,
                             resp::ReplyWriter& reply) override;
  [[nodiscard]] bool lies_apart(const command::Command& command,
                                std::span<const std::string_view> arguments) const override;

  // Where all keys of the request lie; nothing, and an error is written, if they lie apart or make
  // no sense. REQUIRES: it has a key, or there is one partition only.
  [[nodiscard]] std::optional<PartitionIndex> partition_of(
      const Session& session, const command::Command& command,
      std::span<const std::string_view> arguments, resp::ReplyWriter& reply) const;

  // DEBUG OBJECT.
  void debug_object(Session& session, std::string_view key);

  // Sends a request to a partition's primary. `ended` gets what the executor answered, or an error
  // of the cluster's as it is to be sent.
  using Ended = member::Ended;
  void ask(const Session& session, PartitionIndex partition, bool is_read, std::string content,
           Ended ended);
  // The same for a transaction of reads and writes, which has to satisfy both levels.
  void ask_mixed(const Session& session, PartitionIndex partition, std::string content,
                 Ended ended);
  // The same for a command, all keys of which lie there. If it reads little, copies may answer it
  // while the primary is silent.
  void ask(const Session& session, PartitionIndex partition, const command::Command& command,
           std::span<const std::string_view> arguments, Ended ended);
  // A read that finds out how far the copies are. It is not counted, and holds up no owed write.
  void probe(const Session& session, PartitionIndex partition, Level level, std::string content,
             Ended ended);
  // A read at the level that its command came at, which the connection may have no more.
  void read(const Session& session, PartitionIndex partition, Level level, std::string content,
            Ended ended);
  // A read at ONE that is not counted, and that the connection's requests don't wait for.
  void look(const Session& session, PartitionIndex partition, std::string content, Ended ended);

  // True, and an error is written: this node has heard no majority for so long that the request can
  // only wait in vain, or be taken back later. What a node may do all the same is asked before.
  [[nodiscard]] bool refuse_if_cut_off(const Session& session, bool is_write,
                                       resp::ReplyWriter& reply);

  // The error that refuse_if_cut_off() writes.
  [[nodiscard]] std::string_view cut_off_error(const Session& session) const;

  [[nodiscard]] uint32_t partitions() const;

  // Those that a command without keys is about, ascending: all, or for clients that go from node to
  // node by themselves (cluster-client-mode slots) the ones that this node leads.
  [[nodiscard]] std::vector<PartitionIndex> asked_partitions(const Session& session) const;

  [[nodiscard]] RemoteTransactions& transactions() { return transactions_; }

  [[nodiscard]] RemoteWaits& waits() { return waits_; }

  [[nodiscard]] ReplicaWaits& replica_waits() { return replica_waits_; }

  [[nodiscard]] Convergence& convergence() { return convergence_; }

  [[nodiscard]] const RemoteTransactions& transactions() const { return transactions_; }

 private:
  // Clients route by themselves (cluster-client-mode slots).
  [[nodiscard]] bool serves_slots() const;
  // This one does.
  [[nodiscard]] bool serves_slots(const Session& session) const;
  // Tells such a client where the partition's primary is, if that is another node.
  [[nodiscard]] bool has_moved(const Session& session, PartitionIndex partition, Slot slot,
                               resp::ReplyWriter& reply) const;
  void send(Session& session, PartitionIndex partition, const command::Command& command,
            std::span<const std::string_view> arguments);
  // The command is on its way to a primary, or to several.
  Routed note_sent(Session& session, const command::Command& command,
                   std::span<const std::string_view> arguments);
  // Lets copies answer the request as well, if they may.
  void name_keys(const Session& session, member::Command& request, const command::Command& command,
                 std::span<const std::string_view> arguments) const;
  // Why a script can't be debugged that this node can't run by itself.
  [[nodiscard]] std::string no_debug(const Session& session, PartitionIndex partition) const;
  // Nothing: the command can't run here at once, by itself.
  [[nodiscard]] std::optional<member::LocalRun> begin_run(const Session& session,
                                                          PartitionIndex partition, bool is_read);
  void run_here(Session& session, PartitionIndex partition, const member::LocalRun& run,
                const command::Command& command, std::span<const std::string_view> arguments,
                PlannedKey key, resp::ReplyWriter& reply);
  // Encodes the command for the Executor of its primary.
  [[nodiscard]] std::string content_of(const Session& session, const command::Command& command,
                                       std::span<const std::string_view> arguments) const;
  // `counted`: nothing, if no client has asked for it.
  void submit(member::Command command, std::optional<AskedAt> counted, Ended ended);
  // `took_ns`: until its answer may leave.
  void count(const AskedAt& asked, member::Outcome outcome, uint64_t took_ns);
  [[nodiscard]] uint64_t since(uint64_t began_ns) const;
  // What the client is told instead of a reply.
  [[nodiscard]] std::string_view error_of(member::Outcome outcome) const;

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  SharedData& shared_;
  member::Member& cluster_;
  member::Replication& replication_;
  Scatter scatter_;
  RemoteTransactions transactions_;
  RemoteWaits waits_;
  ReplicaWaits replica_waits_;
  HintedHandoff hinted_handoff_;
  Convergence convergence_;
};

}  // namespace quoris::server
