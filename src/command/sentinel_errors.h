// The error texts of SENTINEL. They are Redis Sentinel's where it has the same error.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace quoris::command::errors {

inline constexpr std::string_view kNoSuchMaster = "ERR No such master with that name";
inline constexpr std::string_view kNoGoodReplica = "NOGOODSLAVE No suitable replica to promote";
inline constexpr std::string_view kEveryNodeIsMaster =
    "ERR every node reports itself as the master; a failover needs cluster-client-mode any";
inline constexpr std::string_view kOnlyHelloMessages =
    "ERR Only HELLO messages are accepted by Sentinel instances.";
inline constexpr std::string_view kDrillNeedsLogin =
    "NOPERM this port only answers queries, because sentinel-password is not set";
inline constexpr std::string_view kSentinelSubscriptionLimit =
    "ERR too many or too long subscriptions for a sentinel connection";
inline constexpr std::string_view kSentinelNameLimit =
    "ERR too many arguments for COMMAND on a sentinel connection";
inline constexpr std::string_view kSentinelIsBuiltIn =
    "ERR this sentinel is part of a Quoris node and monitors only its own cluster; configure it "
    "with the node's sentinel-* settings";
inline constexpr std::string_view kSentinelKnowsNoMaster =
    "LOADING this sentinel does not know the master now; ask another one";
inline constexpr std::string_view kSentinelHasOneUser =
    "ERR this sentinel has only the user 'default', whose password is the node's sentinel-password";
inline constexpr std::string_view kNotOnSentinelPort =
    "ERR this sentinel is part of a Quoris node; send this command to the node's data port";
// Browsers such as Redis Insight take a port that answers this command for a Sentinel.
inline constexpr std::string_view kMastersOnDataPort =
    "ERR this is a data port; set sentinel-port, and send SENTINEL MASTERS to that port";

[[nodiscard]] inline std::string no_quorum(size_t usable) {
  return "NOQUORUM " + std::to_string(usable) +
         " usable Sentinels. Not enough available Sentinels to reach the specified quorum for this "
         "master. Not enough available Sentinels to reach the majority and authorize a failover";
}

}  // namespace quoris::command::errors
