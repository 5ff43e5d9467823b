// The plans of commands that wait for replicas: WAIT, WAITAOF and WAITCONVERGED.
//
// They probe the primaries. A probe is a read, so it is answered once the replicas that its level
// requires have every earlier change.
#pragma once

#include <cstdint>
#include <memory>

#include "resp/reply_writer.h"
#include "routing/fsync_reports.h"
#include "routing/plan.h"

namespace quoris::server {

// The arguments of WAIT or WAITAOF.
struct ReplicaWait {
  bool needs_fsync = false;  // true for WAITAOF
  AckCount wanted;
  int64_t timeout_ms = 0;  // 0 means no timeout

  [[nodiscard]] bool is_met_by(const AckCount& count) const {
    return count.primaries >= wanted.primaries && count.replicas >= wanted.replicas;
  }

  void write_reply(resp::ReplyWriter& reply, const AckCount& count) const;
};

// Returns the counts that this node knows without asking. They are zero while a quorum may lack a
// write of the session. REQUIRES: the node has shared data.
[[nodiscard]] AckCount known_acknowledgements(Runtime& runtime, const Session& session,
                                              const ReplicaWait& wait);

// Both commands probe at QUORUM, unless the replies to the connection's writes say as much. If the
// acknowledgements that the primaries hold are too few, WAIT then probes at ALL, and WAITAOF asks
// the nodes for an fsync. Without a `runtime` they always probe. See docs/internals/requests.md.
[[nodiscard]] std::unique_ptr<Plan> plan_replica_wait(const ReplicaWait& wait,
                                                      Runtime* runtime = nullptr);

// WAITCONVERGED replies 1 once all replicas are in sync and have what their primaries had when the
// command arrived, 0 at the timeout, and an error if a primary is too old to tell.
[[nodiscard]] std::unique_ptr<Plan> plan_convergence();

}  // namespace quoris::server
