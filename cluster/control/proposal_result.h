// ProposalResult: what became of a change of the map that this node has asked for.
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
    unreachable,  // no leader answered in time: it may still come about if one `was_asked`
  };

  Kind kind = Kind::unreachable;
  topology::Applied applied{};
  topology::Refusal why{};
  std::string message{};
  bool was_asked = false;  // a leader, be it this node
};

using ProposalDone = std::function<void(const ProposalResult&)>;
// Control::propose(), for the parts of Control that ask for changes.
using ProposeChange = std::function<void(const topology::MapChange&, ProposalDone)>;

}  // namespace quoris::control
