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
    case Feature::node_health:
    case Feature::slots_ports:
    case Feature::host_domains:
    case Feature::partition_pins:
    case Feature::grant_metadata:
    case Feature::rerun_kill:
    case Feature::rename_mutation:
    case Feature::sequenced_commands:
    case Feature::order_rules:
    case Feature::message_order:
    case Feature::shared_tables:
    case Feature::client_queries:
    case Feature::write_positions:
    case Feature::local_reads:
    case Feature::module_types:
      return {.major_number = 0, .minor_number = 3};
    case Feature::large_transfers:
    case Feature::cold_eviction:
    case Feature::staged_resyncs:
    case Feature::directed_messages:
    case Feature::number_reuse:
    case Feature::client_filters:
    case Feature::host_ids:
    case Feature::shared_link:
    case Feature::snapshot_reads:
    case Feature::primary_rack:
    case Feature::pop_deadlines:
    case Feature::absent_watches:
    case Feature::handover_requests:
    case Feature::swap_records:
    case Feature::splitting:
    case Feature::journal:
      return {.major_number = 0, .minor_number = 4};
  }
  return {};
}

#pragma GCC diagnostic pop

}  // namespace

bool supports(const Member& member, Feature feature) {
  return parse_release(member.program) >= first_release_with(feature);
}

bool supports(const ClusterMap& map, Feature feature) {
  const auto has_it = [feature](const Member& member) { return supports(member, feature); };
  return !map.members.empty() && std::ranges::all_of(map.members, has_it);
}

}  // namespace quoris::topology
