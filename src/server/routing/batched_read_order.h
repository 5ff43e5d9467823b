// BatchedReadOrder: keeps a connection's order while it has batched reads open.
//
// A batched read belongs to no lane, and may have to be repeated with one request per partition. So
// it starts only when the connection has no other kind of request open, and other commands wait for
// it. Batched reads may follow each other; they end in their order, and if one fails, the later
// ones are repeated too, or they could show older data than it does.
// docs/protocol.md, "Batched reads".
#pragma once

#include <functional>
#include <memory>
#include <unordered_map>
#include <vector>

#include "base/ids.h"
#include "base/vector_queue.h"
#include "server/routing/plan.h"

namespace quoris::server {

class BatchedReadOrder {
 public:
  // Receives a batched read's responses, or an empty list if the read has to be repeated.
  using Resume = std::function<void(Responses)>;

  // Adds the connection's next read, and returns the callback for its responses.
  [[nodiscard]] std::function<void(std::vector<Response>&&)> add(SessionId session, Resume resume);

 private:
  struct Read {
    Resume resume;
    std::vector<Response> responses = {};  // empty until all have arrived
  };

  void advance(SessionId session);

  // The open reads of each session. Shared, because a callback may fire after its read is retried.
  std::unordered_map<SessionId, VectorQueue<std::shared_ptr<Read>>> reads_;
};

}  // namespace quoris::server
