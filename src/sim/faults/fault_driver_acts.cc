// FaultDriver: what whoever watches does to nodes by hand.
//
// From a kill, a stop or a cut on the node is no part of the run, as checkers see it, until it is
// back. At the end of the faulty part all that was done is undone.
#include "sim/faults/fault_driver.h"

namespace quoris::sim {

void FaultDriver::add_act(const Act& act) {
  world_.queue().schedule_last_at(act.at_us, [this, act] { play(act); });
}

std::string_view FaultDriver::hindrance(const Act& act) {
  if (act.at_us >= until_us_) {
    return "faults have ended in this run: start another run, or use a longer --time";
  }
  const Machine& machine = world_.machine(act.node);
  if (!machine.is_deployed()) return "the node is a spare that has not been started";
  const bool has_process =
      machine.state() == Machine::State::running || machine.state() == Machine::State::paused;
  switch (act.kind) {
    case ActKind::kill:
    case ActKind::stop:
      return has_process ? "" : "the node has no process";
    case ActKind::start:
      return machine.is_kept_down() ? "" : "nobody has killed or stopped the node by hand";
    case ActKind::cut:
      return is_cut_by_hand(act.node) ? "the node is cut off already" : "";
    case ActKind::mend:
      return is_cut_by_hand(act.node) ? "" : "nobody has cut the node off by hand";
  }
  return {};
}

void FaultDriver::play(const Act& act) {
  if (!hindrance(act).empty()) return;
  has_played_act_ = true;
  switch (act.kind) {
    case ActKind::kill:
    case ActKind::stop:
      return end_process(world_.machine(act.node), act.kind == ActKind::kill);
    case ActKind::start:
      return let_start(act.node);
    case ActKind::cut:
      return cut_by_hand(act.node);
    case ActKind::mend:
      return mend_by_hand(act.node);
  }
}

// A process that stands still hears nothing of a SIGTERM, and is killed.
void FaultDriver::end_process(Machine& machine, bool is_killed) {
  note_absence(machine.index());
  machine.keep_down();
  if (is_killed || machine.state() == Machine::State::paused) return machine.kill();
  machine.stop_cleanly();
}

void FaultDriver::let_start(size_t node) {
  Machine& machine = world_.machine(node);
  machine.let_start();
  if (!machine.is_leaving()) note_presence(node);
}

void FaultDriver::cut_by_hand(size_t node) {
  note_absence(node);
  network_spans_[node] = disturbances_.add_network(world_.now_us(), until_us_, apart(node));
  cut_by_hand_[node] = links_of(node, true, true);
  for (const auto& [from, to] : cut_by_hand_[node]) world_.network().cut(from, to);
  tell({.kind = FaultKind::partition, .node = node}, true, "by hand");
}

void FaultDriver::mend_by_hand(size_t node) {
  for (const auto& [from, to] : cut_by_hand_[node]) world_.network().mend(from, to);
  cut_by_hand_[node].clear();
  disturbances_.end_network(network_spans_[node], world_.now_us());
  if (!world_.machine(node).is_leaving()) note_presence(node);
  tell({.kind = FaultKind::partition, .node = node}, false);
}

void FaultDriver::end_acts() {
  for (size_t node = 0; node < world_.nodes(); ++node) {
    if (is_cut_by_hand(node)) mend_by_hand(node);
    if (world_.machine(node).is_kept_down()) let_start(node);
  }
}

}  // namespace quoris::sim
