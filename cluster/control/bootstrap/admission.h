// Admission: decides during the bus handshake whether a peer may connect, and records the address
// and protocol version of a member that may.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cluster/bus/bus.h"
#include "cluster/control/peer_directory.h"
#include "cluster/control/timekeeper.h"

namespace quoris::control {

// Returns why this node can't run beside a node of `release`, or nothing if it can.
[[nodiscard]] std::optional<std::string> refuse_release(std::string_view name,
                                                        std::string_view release);

class Admission {
 public:
  Admission(const Context& context, const bus::Links& links, PeerDirectory& peers,
            const Timekeeper& time)
      : context_(context), links_(links), peers_(peers), time_(time) {}

  // Returns the reason for a refusal, or nothing.
  [[nodiscard]] std::optional<bus::Notice> admit(const bus::PeerFacts& peer);

 private:
  [[nodiscard]] std::optional<bus::Notice> admit_new_node(const bus::PeerFacts& peer) const;

  const Context& context_;
  const bus::Links& links_;
  PeerDirectory& peers_;
  const Timekeeper& time_;
};

}  // namespace quoris::control
