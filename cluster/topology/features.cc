#include "cluster/topology/features.h"

#include <algorithm>
#include <charconv>
#include <compare>

#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

namespace {

// Patch releases add no features.
struct Release {
  uint32_t major_number = 0;
  uint32_t minor_number = 0;

  auto operator<=>(const Release&) const = default;
};

// Text that is not a version counts as the oldest release.
Release parse_release(std::string_view text) {
  Release release;
  const char* const end = text.data() + text.size();
  const char* const dot = std::from_chars(text.data(), end, release.major_number).ptr;
  if (dot == text.data() || dot == end || *dot != '.') return {};
  std::from_chars(dot + 1, end, release.minor_number);
  return release;
}

// A feature without a release must not compile, also where warnings are not errors.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"

Release first_release_with(Feature feature) {
  switch (feature) {
    case Feature::number_reuse:
      return {.major_number = 0, .minor_number = 4};
    case Feature::declarations:
    case Feature::bundles:
    case Feature::sentinel_ports:
    case Feature::healing:
    case Feature::wait_turns:
    case Feature::disk_levels:
    case Feature::key_moves:
    case Feature::search:
      return {.major_number = 0, .minor_number = 5};
    case Feature::disk_queries:
    case Feature::lasting_locks:
    case Feature::query_jobs:
    case Feature::query_settings:
    case Feature::index_states:
    case Feature::client_limits:
    case Feature::safe_healing:
    case Feature::dismissals:
    case Feature::script_returns:
    case Feature::slot_bundles:
    case Feature::offset_queries:
    case Feature::key_groups:
      return {.major_number = 0, .minor_number = 6};
  }
  return {};
}

#pragma GCC diagnostic pop

}  // namespace

bool release_supports(std::string_view release, Feature feature) {
  return parse_release(release) >= first_release_with(feature);
}

bool supports(const Member& member, Feature feature) {
  return release_supports(member.program, feature);
}

bool supports(const ClusterMap& map, Feature feature) {
  const auto has_it = [feature](const Member& member) { return supports(member, feature); };
  return !map.members.empty() && std::ranges::all_of(map.members, has_it);
}

}  // namespace quoris::topology
