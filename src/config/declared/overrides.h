// Keeps commands in force. A command records the members' present declarations of its settings as
// adopted, so none of them undoes it by gaining agreement when another member leaves. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "cluster/topology/declarations.h"

namespace quoris::server {

using topology::kOverridesRecordedSetting;

// Returns the change, if any, that has to precede a command which sets these settings.
[[nodiscard]] std::optional<topology::MapChange> record_override(
    const topology::ClusterMap& map, std::span<const std::string> names);

// Forgets recorded values that all members have given up, so that a return to one is a change.
[[nodiscard]] std::optional<topology::MapChange> forget_abandoned_values(
    const topology::ClusterMap& map, const topology::Adopted& adopted);

}  // namespace quoris::server
