// RemoteTransactions: MULTI's family where the keys are a partition's, be it of another node.
//
// A queue is sent to the primary as one request with the versions of what was watched, and runs
// there as a whole or not at all. Commands of it that are not about data (PUBLISH, CLIENT) run here
// once the primary has answered, if the transaction ran; their replies stand at their places.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_writer.h"
#include "server/connection/replies.h"
#include "server/connection/transaction.h"
#include "server/routing/remote_request.h"

namespace quoris::server {

class Connections;
class Exec;
class Router;
class Runtime;
class Session;
class Storage;

class RemoteTransactions {
 public:
  RemoteTransactions(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec,
                     Router& router)
      : runtime_(runtime),
        storage_(storage),
        connections_(connections),
        exec_(exec),
        router_(router) {}

  // WATCH: the connection goes on when the versions are known.
  void watch(Session& session, std::span<const std::string_view> keys);

  // EXEC. False: nothing of it is for another node, and the node's own handler does it all.
  [[nodiscard]] bool execute(Session& session, resp::ReplyWriter& reply);

  // Commands that wait for a turn of the node. REQUIRES: no command runs.
  void run_waiting();

  [[nodiscard]] bool has_waiting() const { return !waiting_.empty(); }

 private:
  // Of a transaction that ran at its primary.
  struct Answered {
    SlotId slot;
    Transaction transaction;
    TransactionAnswer answer;
    // Errors of commands on data that were not sent, by their places: a right has gone since.
    std::map<size_t, std::string> refused;
  };

  // Where the queue's keys and the watched ones lie; nothing, and an error is written, if apart.
  [[nodiscard]] std::optional<PartitionIndex> partition_of(Session& session,
                                                           resp::ReplyWriter& reply) const;
  void finish(Answered& answered);
  void run_here(Session& session, Answered& answered, ByteChain& out);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  Router& router_;
  std::vector<Answered> waiting_;
};

}  // namespace quoris::server
