#include "server/routing/batched_read_order.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::server {

std::function<void(std::vector<Response>&&)> BatchedReadOrder::add(SessionId session,
                                                                   Resume resume) {
  auto read = std::make_shared<Read>(Read{.resume = std::move(resume)});
  reads_[session].push_back(std::shared_ptr(read));
  return [this, session, read](std::vector<Response>&& responses) {
    if (read->resume == nullptr) return;
    read->responses = std::move(responses);
    advance(session);
  };
}

void BatchedReadOrder::advance(SessionId session) {
  const auto is_done = [](const Response& part) { return part.outcome == member::Outcome::done; };
  VectorQueue<std::shared_ptr<Read>>& reads = reads_.at(session);
  bool repeats = false;
  while (!reads.empty() && (repeats || !reads.front()->responses.empty())) {
    const std::shared_ptr<Read> read = std::move(reads.front());
    reads.pop_front();
    const bool has_failed = repeats || !std::ranges::all_of(read->responses, is_done);
    if (has_failed) {
      QUORIS_REACHED("server: a batched read is repeated for each partition");
      read->responses.clear();
    }
    repeats =
        has_failed && !QUORIS_PLANTED("server: a batched read is repeated behind a later one");
    std::exchange(read->resume, nullptr)(read->responses);
  }
  if (reads.empty()) reads_.erase(session);
}

}  // namespace quoris::server
