// The primary's side of a cluster's REPLICAOF link: it decides whether a request of the link runs,
// and records the partition's position in the same change.
//
// The position is a LinkMarker under store::kLinkMarkerKey. So it is replicated, lost and recovered
// together with the data that it describes.
#pragma once

#include <functional>
#include <string>

#include "base/ids.h"
#include "server/exec/link_protocol.h"

namespace quoris::server {

class Node;

// Runs the request and writes its reply. Returns false if it was refused for a passing reason.
using LinkRequest = std::function<bool(std::string& reply)>;

// REQUIRES: this node leads the partition, and no batch of the outbox is open.
[[nodiscard]] LinkAnswer admit_link_request(Node& node, DbIndex partition, const LinkStamp& stamp,
                                            const LinkRequest& run);

// Returns true if this node's replica of the partition holds only a part of a source's snapshot.
[[nodiscard]] bool is_within_full_copy(Node& node, DbIndex partition);

}  // namespace quoris::server
