// Drain: the time before a shutdown in which the node reports "not ready" but serves as usual, so
// that load balancers stop sending it connections before it closes its ports.
//
// By default a node drains only if something polls its readiness, and other nodes can take its
// clients. Otherwise the delay would help nobody.
#pragma once

#include <cstdint>
#include <functional>

#include "base/env.h"

namespace quoris::server {

class Runtime;

class Drain {
 public:
  explicit Drain(Runtime& runtime) : runtime_(runtime) {}

  // Called for each request for /health/ready.
  void note_probe();

  // Starts to drain, and calls `done` afterwards. Returns false instead if no drain is needed.
  // REQUIRES: !is_active().
  [[nodiscard]] bool begin(std::function<void()> done);

  // Ends the drain, if there is one, without calling `done`.
  void cancel();

  [[nodiscard]] bool is_active() const { return timer_ != TimerId{0}; }

 private:
  [[nodiscard]] uint64_t duration_ms() const;
  [[nodiscard]] uint64_t since_probe_ns() const;

  Runtime& runtime_;
  TimerId timer_{0};
  uint64_t probed_ns_ = 0;  // time of the last counted probe
  uint64_t probes_ = 0;     // consecutive probes at the pace of a health checker
};

}  // namespace quoris::server
