// Upstream: what the request path knows of the server that REPLICAOF follows.
//
// Written by Replicaof (sites/replicaof) only.
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/member/contract/request.h"
#include "resp/reply_writer.h"
#include "server/runtime/caller.h"
#include "server/runtime/source_setting.h"

namespace quoris::server {

// All calls from the request path to a fenced link, through Caller::link. The link numbers its
// requests, so that primaries apply each of them once and in order.
class LinkHooks {
 public:
  virtual ~LinkHooks() = default;

  // Stamps a request of the current command. Returns the callback to submit it with.
  [[nodiscard]] virtual member::Ended stamp(member::Command& request, member::Ended ended) = 0;

  // Returns false if the current command was sent to the sequencer before and can't run there.
  [[nodiscard]] virtual bool may_run_whole() const = 0;

  // Asked for a command that needs no transaction. Returns true if it is to go to the sequencer all
  // the same, where it need not wait for the end of the transactions ahead of it.
  [[nodiscard]] virtual bool joins_transactions() = 0;

  // A command of the source has been dispatched; `reply` has what it answered at once.
  virtual void end_command(const resp::ReplyWriter& reply) = 0;

  // A command failed without reaching a primary: no later one may run before it is resent.
  virtual void break_chains() = 0;

  // Makes a change of the map that the session asks for depend on the link being current.
  virtual void fence(const topology::ClusterMap& map, topology::MapChange& change) const = 0;
};

struct Upstream {
  std::optional<SourceSetting> source;  // unset: no server is followed

  [[nodiscard]] bool is_active() const { return source.has_value(); }

  // The generation of the link that the cluster map names; 0: there is no fenced link.
  [[nodiscard]] uint64_t generation() const { return source ? source->generation : 0; }
};

}  // namespace quoris::server
