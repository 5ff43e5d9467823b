#include "sites/jobs/outer_client.h"

#include <optional>
#include <utility>

#include "base/units.h"

namespace quoris::server {

OuterClient::OuterClient(Transport& transport, Timers& timers, Request request,
                         std::function<void(Outcome&)> on_end)
    : timers_(timers), request_(std::move(request)), on_end_(std::move(on_end)) {
  stream_ = transport.connect(request_.to, *this);
  wait();
}

OuterClient::~OuterClient() { timers_.cancel(timer_); }

void OuterClient::wait() {
  timers_.cancel(timer_);
  timer_ = timers_.schedule(request_.timeout_ms * kUsPerMs, [this] {
    // A large value is on its way.
    const size_t unsent = stream_->unsent();
    if (std::exchange(unsent_, unsent) != unsent) return wait();
    end();
  });
}

void OuterClient::end() {
  if (!stream_) return;
  timers_.cancel(timer_);
  stream_.reset();
  on_end_(outcome_);
}

void OuterClient::on_connected() {
  outcome_.was_connected = true;
  ByteChain bytes;
  bytes.append(request_.commands);
  stream_->write(std::move(bytes));
  wait();
}

void OuterClient::on_read(size_t count) {
  wait();
  parser_.feed({buffer_.data(), count});
  while (true) {
    Result<std::optional<resp::Value>> answer = parser_.next();
    if (!answer) return end();
    if (!*answer) return;
    outcome_.answers.push_back(std::move(**answer));
    outcome_.is_whole = outcome_.answers.size() == request_.count;
    if (outcome_.is_whole) return end();
  }
}

}  // namespace quoris::server
