#include "sim/scenarios/platform/green_checker.h"

#include <algorithm>

#include "cluster/control/control.h"
#include "cluster/topology/losses.h"
#include "monitoring/verdict/verdict.h"

namespace quoris::sim {

void GreenChecker::start() {
  world_.queue().schedule(kUsPerSecond / 4, [this] { start(); });
  acknowledge_lost_tails();
  const uint64_t now_us = world_.now_us();
  if (std::string objection = why_not_green(); !objection.empty()) {
    last_objection_ = std::move(objection);
    last_objection_us_ = now_us;
  }
  if (is_probing_ || now_us < std::max(steady_from_us(), passed_us_ + kUsPerSecond)) return;
  is_probing_ = true;
  const FleetClients::Report conclude = [this, now_us](const std::string& error) {
    is_probing_ = false;
    if (last_event_us() >= now_us) return;
    if (!error.empty()) return complain_("every verdict is green, but " + error);
    passed_us_ = now_us;
  };
  clients_.probe(FleetClients::Access::write, [this, conclude](const std::string& error) {
    error.empty() ? clients_.probe_search(conclude) : conclude(error);
  });
}

// The losses checker judges whether the faults explain such a report.
void GreenChecker::acknowledge_lost_tails() {
  for (Machine* machine : fleet_.running()) {
    if (machine->member() == nullptr) continue;
    const topology::ClusterMap& map = machine->member()->map();
    if (unacknowledged_losses(map).worst != topology::LossKind::log_tails) continue;
    const std::optional<topology::MapChange> change = acknowledge_losses(map);
    if (!change) continue;
    machine->post([change = *change](control::Control& control) {
      control.propose(change, [](const control::ProposalResult& /*result*/) {});
    });
  }
}

std::string GreenChecker::why_not_safe() const {
  return passed_us_ >= steady_from_us() ? "" : "green does not return: " + last_objection_;
}

uint64_t GreenChecker::steady_from_us() const {
  return std::max(last_objection_us_, last_event_us()) + kSteadyUs;
}

uint64_t GreenChecker::last_event_us() const {
  if (source_ == nullptr) return fleet_.last_event_us();
  return std::max(fleet_.last_event_us(), source_->steady_from_us() - kSteadyUs);
}

std::string GreenChecker::why_not_green() const {
  const std::vector<Machine*> running = fleet_.running();
  for (Machine* machine : running) {
    if (machine->member() == nullptr) return machine->name() + " has no verdict";
    const server::Verdict verdict = server::verdict_of(machine->node()->modules());
    if (!verdict.is_green()) return machine->name() + " says " + verdict.describe();
  }
  return running.empty() ? "no node runs" : "";
}

}  // namespace quoris::sim
