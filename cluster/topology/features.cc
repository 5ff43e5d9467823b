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

Release first_release_with(Feature feature) {
  return {.major_number = 0, .minor_number = feature <= Feature::module_types ? 3U : 4U};
}

}  // namespace

bool supports(const Member& member, Feature feature) {
  return parse_release(member.program) >= first_release_with(feature);
}

bool supports(const ClusterMap& map, Feature feature) {
  const auto has_it = [feature](const Member& member) { return supports(member, feature); };
  return !map.members.empty() && std::ranges::all_of(map.members, has_it);
}

}  // namespace quoris::topology
