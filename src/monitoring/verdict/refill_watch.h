// RefillWatch: reports the progress of this node's incoming resyncs, as the condition `refilling`
// and in the log. All partitions count alike, whatever their size.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

namespace quoris::server {

struct NodeView;

// Estimates the remaining time from the recent rate. Pure.
class RefillEstimate {
 public:
  // `share` is the part of its data that the node has, from 0 to 1.
  void add(uint64_t now_ms, double share);

  // Returns a text such as "42% copied, about 12 s left". REQUIRES: add() was called.
  [[nodiscard]] std::string describe() const;

 private:
  struct Sample {
    uint64_t at_ms = 0;
    double share = 0;
  };

  std::deque<Sample> samples_;
};

class RefillWatch {
 public:
  // Called `hz` times a second with the monotonic time.
  void tick(NodeView& node, uint64_t now_ms);

 private:
  struct Refill {
    uint64_t began_ms = 0;
    uint64_t active_ms = 0;  // when a resync was last seen
    std::optional<uint64_t> logged_ms{};
    RefillEstimate estimate{};
  };

  std::optional<Refill> refill_;
  uint64_t due_ms_ = 0;
  uint64_t keys_received_ = 0;
};

}  // namespace quoris::server
