// REMOVE FORCE for maps that tests edit by hand.
#pragma once

#include <algorithm>
#include <variant>

#include "cluster/topology/departures.h"

namespace quoris::data::testing {

// REQUIRES: the member is down and departs.
inline void set_given_up(topology::ClusterMap& map, NodeNumber member) {
  const auto state = std::get<topology::SetSetting>(topology::mark_given_up(map, member).value());
  map.settings.push_back({.name = state.name, .value = state.value.value()});
  std::ranges::sort(map.settings, {}, &topology::Setting::name);
}

}  // namespace quoris::data::testing
