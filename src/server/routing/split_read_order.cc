#include "server/routing/split_read_order.h"

#include <utility>

#include "base/planted.h"

namespace quoris::server {

std::function<void(std::vector<Response>&&)> SplitReadOrder::add(SessionId session, Resume resume) {
  auto read = std::make_shared<Read>(Read{.resume = std::move(resume)});
  reads_[session].push_back(std::shared_ptr(read));
  return [this, session, read](std::vector<Response>&& responses) {
    if (read->resume == nullptr) return;
    read->responses = std::move(responses);
    advance(session);
  };
}

void SplitReadOrder::advance(SessionId session) {
  VectorQueue<std::shared_ptr<Read>>& reads = reads_.at(session);
  size_t repeats = 0;
  while (!reads.empty() && (repeats > 0 || !reads.front()->responses.empty())) {
    const std::shared_ptr<Read> read = std::move(reads.front());
    reads.pop_front();
    const size_t later = reads.size();
    if (repeats > 0) read->responses.clear();
    std::exchange(read->resume, nullptr)(read->responses);
    if (repeats > 0) {
      --repeats;
    } else if (reads.size() > later &&
               !QUORIS_PLANTED("server: a batched read is repeated behind a later one")) {
      repeats = later;
    }
  }
  if (reads.empty()) reads_.erase(session);
}

}  // namespace quoris::server
