// ProposalResult: the outcome of a map change that this node has requested.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "cluster/topology/map_change.h"

namespace quoris::control {

struct ProposalResult {
  enum class Kind : uint8_t {
    applied,
    refused,      // by the map: `why`, `message`
    unreachable,  // no leader answered in time; the change may still apply if `was_asked`
  };

  Kind kind = Kind::unreachable;
  topology::Applied applied{};
  topology::Refusal why{};
  std::string message{};
  bool was_asked = false;  // the change was sent to a leader, which may be this node
};

using ProposalDone = std::function<void(const ProposalResult&)>;
// Control::propose(), for the parts of Control that ask for changes.
using ProposeChange = std::function<void(const topology::MapChange&, ProposalDone)>;

}  // namespace quoris::control
