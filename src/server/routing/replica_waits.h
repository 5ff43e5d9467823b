// ReplicaWaits: WAIT and WAITAOF in a cluster: how many replicas have all that was written before.
//
// A read that changes nothing is asked of the partitions at level QUORUM, then at ALL: its answer
// comes when so many copies have everything before it. The connection's next command waits.
// After the read at QUORUM, WAITAOF asks the nodes for an fsync instead (fsync_reports.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/consistency.h"
#include "server/connection/replies.h"
#include "server/routing/fsync_reports.h"

namespace quoris::server {

class Connections;
class Router;
class Runtime;
class SharedData;

// The arguments of WAIT or WAITAOF.
struct ReplicaWait {
  bool needs_fsync = false;  // WAITAOF
  AckCount wanted;
  int64_t timeout_ms = 0;  // 0: none

  [[nodiscard]] bool is_met_by(const AckCount& count) const {
    return count.primaries >= wanted.primaries && count.replicas >= wanted.replicas;
  }

  void write_reply(resp::ReplyWriter& reply, const AckCount& count) const;
};

class ReplicaWaits {
 public:
  ReplicaWaits(Runtime& runtime, Connections& connections, SharedData& shared, Router& router)
      : runtime_(runtime), connections_(connections), shared_(shared), router_(router) {}

  // Answers the session once enough copies have it all, or the time is up.
  void wait(Session& session, const ReplicaWait& request);

 private:
  struct Waiter {
    SlotId slot;
    ReplicaWait request;
    AckCount known;
    std::optional<FsyncTally> tally;
    unsigned fsync_rounds = 0;
    bool is_answered = false;
  };

  void ask(const std::shared_ptr<Waiter>& waiter, Level level);
  void on_confirmed(const std::shared_ptr<Waiter>& waiter, Level level);
  void ask_for_fsync(const std::shared_ptr<Waiter>& waiter);
  void answer(Waiter& waiter);

  Runtime& runtime_;
  Connections& connections_;
  SharedData& shared_;
  Router& router_;
};

}  // namespace quoris::server
