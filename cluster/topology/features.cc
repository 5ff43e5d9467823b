#include "cluster/topology/features.h"

#include <algorithm>
#include <array>

#include "base/assert.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

namespace {

constexpr auto kGates = std::to_array<FeatureGate>({
    {.feature = Feature::verified_refills, .since = "0.7.0"},
    {.feature = Feature::held_acknowledgements, .since = "0.7.0"},
    {.feature = Feature::independent_reads, .since = "0.7.0"},
    {.feature = Feature::long_epoch_history, .since = "0.7.0"},
    {.feature = Feature::reported_interruptions, .since = "0.7.0"},
    {.feature = Feature::copy_mutations, .since = "0.7.0"},
    {.feature = Feature::staggered_snapshots, .since = "0.7.0"},
    {.feature = Feature::stored_number_reuse, .since = "0.4.0", .reads_stored_data = true},
    {.feature = Feature::stored_surplus_marks, .since = "0.5.0", .reads_stored_data = true},
    {.feature = Feature::stored_key_groups, .since = "0.6.0", .reads_stored_data = true},
    {.feature = Feature::split_on_request, .since = "0.7.0"},
    {.feature = Feature::durable_default, .since = "0.7.0"},
    {.feature = Feature::strict_by_default, .since = "0.7.0"},
    {.feature = Feature::wait_leases, .since = "0.7.0"},
    {.feature = Feature::locked_exports, .since = "0.7.0"},
    {.feature = Feature::export_dialects, .since = "0.7.0"},
    {.feature = Feature::adopted_users, .since = "0.7.0"},
    {.feature = Feature::journalled_messages, .since = "0.7.0"},
    {.feature = Feature::kill_by_user, .since = "0.7.0"},
});

constexpr bool is_obsolete(const FeatureGate& gate) { return gate.is_obsolete_in(kThisRelease); }

static_assert(std::ranges::none_of(kGates, is_obsolete),
              "the latest release has this feature: delete its gate and its fallback");

}  // namespace

bool release_supports(std::string_view release, Feature feature) {
  const auto* const gate = std::ranges::find(kGates, feature, &FeatureGate::feature);
  QUORIS_ASSERT(gate != kGates.end());
  return Release::parse(release) >= Release::parse(gate->since);
}

bool supports(const Member& member, Feature feature) {
  return release_supports(member.program, feature);
}

bool supports(const ClusterMap& map, Feature feature) {
  const auto has_it = [feature](const Member& member) { return supports(member, feature); };
  return !map.members.empty() && std::ranges::all_of(map.members, has_it);
}

}  // namespace quoris::topology
