// SplitReadOrder: keeps a connection's order while it has split reads open (MGET, EXISTS).
//
// A split read may have to be sent again: with one request per partition if it was batched and
// failed, or to the sequencer if it may have seen half of a transaction. So the connection's other
// commands wait for it. Split reads may follow each other. They end in their order, and if one is
// sent again, so are the later ones, or they could show older data than it does.
// docs/protocol.md, "Batched reads" and "Transactions".
#pragma once

#include <functional>
#include <memory>
#include <unordered_map>
#include <vector>

#include "base/ids.h"
#include "base/vector_queue.h"
#include "server/routing/plan.h"

namespace quoris::server {

class SplitReadOrder {
 public:
  // Receives a read's responses, or an empty list if it has to be sent again. To send it again, it
  // calls add() before it returns.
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
