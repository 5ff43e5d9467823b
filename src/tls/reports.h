// Reports: what the log says of connections that come to nothing. Each kind once in a minute: who
// calls a port by mistake does so all the time.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/env.h"
#include "base/log.h"
#include "base/log_limiter.h"

namespace quoris::tls {

class Reports {
 public:
  // REQUIRES: both outlive this.
  Reports(Log& log, Clock& clock) : log_(log), clock_(clock) {}

  // `what` happened to a connection with `peer`.
  void note(std::string_view peer, const std::string& what) {
    if (!limiter_.may_log(what, clock_.monotonic_ns())) return;
    log_.write(LogLevel::warning,
               "TLS connection with {} failed: {} (logged at most once a minute)", peer, what);
  }

  // A server has refused our certificate, or the lack of one. With TLS 1.3 it does so after the
  // handshake, when the stream's handler learns only that the connection is closed.
  void note_refusal(std::string why) { refusal_ = std::move(why); }

  // Returns the latest refusal once; empty if there is none.
  [[nodiscard]] std::string take_refusal() { return std::exchange(refusal_, {}); }

 private:
  Log& log_;
  Clock& clock_;
  LogLimiter limiter_;
  std::string refusal_;
};

}  // namespace quoris::tls
