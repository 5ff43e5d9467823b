#include "server/admin/monitoring/readiness.h"

#include "base/planted.h"
#include "cluster/member/member.h"
#include "server/admin/modules.h"
#include "server/routing/shared_data.h"

namespace quoris::server {

std::string_view why_not_ready(Modules& node) {
  const bool drains =
      node.runtime.drain().is_active() && !QUORIS_PLANTED("server: a draining node is ready");
  if (node.runtime.is_stopping() || drains) return "the server is stopping";
  if (node.exec.scripts().runs_long()) return "a script is busy";
  // The start script in docs/kubernetes.yaml looks for these words.
  if (node.runtime.is_newcomer()) return "this node has not joined a cluster yet";
  if (node.runtime.formation_gate().is_closed()) return "the cluster is forming";
  if (node.storage.is_loading()) return "data is being loaded";
  if (node.runtime.cluster() == nullptr) return {};
  SharedData* const shared = node.shared_data;
  if (shared != nullptr && shared->replication().is_ready()) return {};
  if (!node.runtime.cluster()->has_lease())
    return "this node cannot reach a majority of the cluster";
  return shared == nullptr ? "" : "the replicas of this node are not in sync yet";
}

}  // namespace quoris::server
