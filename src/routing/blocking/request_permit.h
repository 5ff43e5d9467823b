// RequestPermit: asks and informs the PermitArbiter, before and after one blocking request runs.
// A request without a PermitRequest is never held back.
#pragma once

#include <optional>

#include "command/table.h"
#include "routing/blocking/arbiter.h"
#include "routing/remote_request.h"

namespace quoris::server {

class RequestPermit {
 public:
  // `request` stands at the command's words, and its bytes must outlive this object.
  RequestPermit(PermitArbiter& arbiter, const command::CommandTable& commands,
                RemoteRequestReader request, NodeNumber node, bool is_retry);

  // Returns false if the command must not run, because it would overtake earlier clients.
  [[nodiscard]] bool begin(DbIndex keyspace);

  // Returns what to append to the answer.
  [[nodiscard]] std::optional<PermitAnswer> end(const BlockingAnswer& answer);

 private:
  PermitArbiter& arbiter_;
  NodeNumber node_;
  DbIndex database_;
  bool is_retry_;
  std::optional<PermitRequest> permit_;
  PopDemand demand_;
  std::optional<PermitQueue> obstacle_;
};

}  // namespace quoris::server
