// The map settings that belong to one member. Each is named `<prefix><node number>`.
#pragma once

#include <array>
#include <string_view>

namespace quoris::topology {

inline constexpr std::string_view kDegradedPrefix = "degraded-node-";
inline constexpr std::string_view kDepartureOf = "departure-of-";
inline constexpr std::string_view kHandedOver = "handed-over-";
inline constexpr std::string_view kHostOf = "host-of-";
inline constexpr std::string_view kNewcomerPrefix = "newcomer-";
inline constexpr std::string_view kRackOf = "rack-of-";
inline constexpr std::string_view kSlotsModeOf = "slots-mode-of-";
inline constexpr std::string_view kSlotsPortsOf = "slots-ports-of-";
inline constexpr std::string_view kSurplusPrefix = "surplus-node-";
inline constexpr std::string_view kTlsPortOf = "tls-port-of-";
inline constexpr std::string_view kWeightOf = "weight-of-";

// Not among the prefixes below, because a stored Raft log must replay to the same map. The number's
// next holder replaces the setting itself.
inline constexpr std::string_view kSentinelPortOf = "sentinel-port-of-";

// Precedes the name of a setting whose previous value is kept for CLUSTER CANCEL.
inline constexpr std::string_view kBefore = "before-";

// A prefix that is missing here would pass its setting on to the number's next holder.
inline constexpr std::array kMemberSettingPrefixes = {
    kDegradedPrefix, kDepartureOf,  kHandedOver,    kHostOf,    kNewcomerPrefix, kRackOf,
    kSlotsModeOf,    kSlotsPortsOf, kSurplusPrefix, kTlsPortOf, kWeightOf};

}  // namespace quoris::topology
