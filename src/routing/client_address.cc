#include "routing/client_address.h"

#include "cluster/member/member.h"
#include "server/connection/session.h"

namespace quoris::server {

std::optional<topology::SlotsPorts> slots_ports_for(const member::Member& cluster,
                                                    const Session& session) {
  return session.is_on_slots_port() ? std::optional(cluster.slots_ports()) : std::nullopt;
}

topology::ClientDirectory directory_for(const member::Member& cluster, const Session& session) {
  return {cluster.map(), cluster.number(), session.stream().is_encrypted(),
          slots_ports_for(cluster, session)};
}

}  // namespace quoris::server
