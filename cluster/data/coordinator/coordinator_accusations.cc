// Coordinator: requests that stall or crash their primary.
// docs/internals/requests.md, "Harmful requests".
#include "base/planted.h"
#include "cluster/data/coordinator/coordinator.h"

namespace quoris::data {

void Coordinator::on_accusation(NodeNumber primary, const member::Accusation& accusation) {
  if (QUORIS_PLANTED("busy: an accused request runs again")) return;
  OpenRequest* const request = lanes_.find(accusation.request);
  if (request == nullptr || !request->is_sent() || request->is_harmful) return;
  const topology::Primary accuser{.node = primary, .boot = accusation.primary};
  if (request->executor != accuser || request->harm == member::Harm::fatal) return;
  request->harm = accusation.harm;
  request->accused_command = accusation.command <= request->id_count ? accusation.command : 0;
}

bool Coordinator::handle_accused(OpenRequest& request, Outcome outcome) {
  // The request has finished. The withdrawal comes on another link, and may be late.
  if (request.harm == member::Harm::dangerous) request.harm = member::Harm::none;
  // A deposed sequencer refuses the requests that it has run but not committed.
  if (request.is_accused() && (outcome == Outcome::refused || outcome == Outcome::redirected)) {
    retry(request);
    return true;
  }
  if (!request.has_harmful_command() || outcome != Outcome::overtaken) return false;
  park(request);  // the bundle has had no effect, so it expands like one that was returned
  return true;
}

}  // namespace quoris::data
