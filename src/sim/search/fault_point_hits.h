// FaultPointHits: which failures the fault points of a run can have caused.
//
// Most fault points only choose a rare path, and excuse nothing. The others are listed in the
// source file, each with its harm. Such a point excuses only the errors of that harm, and only for
// the requests that were open while it lasted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/observer.h"

namespace quoris::sim {

class FaultPointHits {
 public:
  enum class Harm : uint8_t;

  explicit FaultPointHits(World& world) : world_(world) {}

  // Called for each fault point that fires, and each rare branch.
  void note_mark(std::string_view name);

  // Called after each turn, to see when the replicas that a point has hit are in sync again.
  void watch_resyncs();

  // Returns true if a point can have caused the error or the delay of a request that ends now.
  [[nodiscard]] bool explains(const ReplyEvent& reply) const;

  // The same, but a timeout is not explained.
  [[nodiscard]] bool explains_error(const ReplyEvent& reply) const;

 private:
  [[nodiscard]] size_t count(Harm harm, size_t node, uint64_t since_us) const;

  World& world_;
  std::map<std::pair<Harm, size_t>, std::vector<uint64_t>> fired_us_;  // by harm and machine
  bool is_resyncing_ = false;
  uint64_t resyncs_until_us_ = 0;
};

// Returns the error of the failed part if a command was applied in part, or else the error itself.
[[nodiscard]] std::string_view cause_of(std::string_view error);

// Describes an operation of the register clients as scripted clients report theirs.
[[nodiscard]] ReplyEvent reply_event_of(const Operation& operation);

}  // namespace quoris::sim
