// RequestTurn: one blocking request's dealings with the TurnArbiter, before and after its command.
// A request without a TurnRequest, as older releases send it, is never held back.
#pragma once

#include <optional>

#include "command/table.h"
#include "server/routing/remote_request.h"
#include "server/routing/turns/arbiter.h"

namespace quoris::server {

class RequestTurn {
 public:
  // `request` stands at the command's words, and its bytes must outlive this object.
  RequestTurn(TurnArbiter& arbiter, const command::CommandTable& commands,
              RemoteRequestReader request, NodeNumber node, bool is_retry);

  // Returns false if the command must not run, because it would overtake earlier clients.
  [[nodiscard]] bool begin(DbIndex keyspace);

  // Returns what to append to the answer.
  [[nodiscard]] std::optional<TurnAnswer> end(const BlockingAnswer& answer);

 private:
  TurnArbiter& arbiter_;
  NodeNumber node_;
  DbIndex database_;
  bool is_retry_;
  std::optional<TurnRequest> turn_;
  PopDemand demand_;
  std::optional<TurnQueue> obstacle_;
};

}  // namespace quoris::server
