// Show: what watchers are told.
#include <fmt/format.h>

#include <utility>

#include "base/units.h"
#include "monitoring/recorder.h"
#include "sim/live/show.h"
#include "sim/sim_options.h"
#include "sim/world.h"

namespace quoris::sim {

namespace {

std::string_view mode_name(Pace::Mode mode) {
  switch (mode) {
    case Pace::Mode::still:
      return "still";
    case Pace::Mode::runs:
      return "runs";
    case Pace::Mode::goes_to:
      return "goes to";
    case Pace::Mode::seeks_news:
      return "seeks news";
  }
  return {};
}

std::string_view state_name(const Machine& machine) {
  switch (machine.state()) {
    case Machine::State::off:
      return "off";
    case Machine::State::idle:
      return "down";
    case Machine::State::running:
      return "runs";
    case Machine::State::paused:
      return "paused";
  }
  return {};
}

bool answers(Machine& machine) {
  return machine.state() == Machine::State::running && machine.node() != nullptr;
}

}  // namespace

std::string Show::status() {
  if (!std::exchange(has_watchers_, true)) {
    pace_.run();
    edge_.wake();
  }
  std::string text;
  JsonWriter out(text);
  out.begin_object();
  out.name("simulation");
  write_simulation(out);
  out.end_object();
  Machine* const machine = seen_machine();
  if (machine == nullptr) return text;
  text.back() = ',';
  return text + machine->status().substr(1);
}

std::string Show::history() {
  Machine* const machine = seen_machine();
  return machine == nullptr ? "{}" : machine->node()->modules().recorder->text();
}

Machine* Show::seen_machine() {
  for (size_t i = 0; i < world_->nodes(); ++i) {
    Machine& machine = world_->machine(i);
    if (looked_at_.value_or(i) == i && answers(machine)) return &machine;
  }
  return nullptr;
}

void Show::write_simulation(JsonWriter& out) {
  out.begin_object();
  out.number("run", runs_);
  // A number of 64 bits doesn't fit into JSON's.
  out.text("seed", std::to_string(options_.first_seed));
  out.text("command", serve_command(options_, options_.first_seed));
  write_time(out);
  out.name("looked_at");
  looked_at_ ? out.number(uint64_t{*looked_at_ + 1}) : out.null();
  write_machines(out);
  write_acts(out);
  out.name("story");
  out.begin_array();
  for (const std::string& sentence : story_) out.text(sentence);
  out.end_array();
  write_result(out);
  out.end_object();
}

void Show::write_time(JsonWriter& out) {
  out.number("time_us", report_ ? report_->simulated_us : pace_.time_us());
  out.number("quiet_us", options_.quiet_at_us());
  out.number("end_us", options_.time_us);
  out.text("mode", report_ ? "over" : mode_name(pace_.mode()));
  out.name("speed");
  if (pace_.speed() == Pace::kFastest) return out.null();
  out.number(static_cast<double>(pace_.speed()) / Pace::kUsualSpeed);
}

void Show::write_machines(JsonWriter& out) {
  out.name("machines");
  out.begin_array();
  for (size_t i = 0; i < world_->nodes(); ++i) {
    const Machine& machine = world_->machine(i);
    if (!machine.is_deployed()) continue;
    out.begin_object();
    out.number("number", i + 1);
    out.text("name", machine.node_name());
    out.text("state", state_name(machine));
    out.boolean("kept_down", machine.is_kept_down());
    out.boolean("cut", faults_->is_cut_by_hand(i));
    out.end_object();
  }
  out.end_array();
}

void Show::write_acts(JsonWriter& out) {
  out.name("by_hand");
  out.begin_array();
  for (const Act& act : options_.acts) {
    out.begin_object();
    out.number("time_us", act.at_us);
    out.text("act", name_of(act.kind));
    out.number("node", act.node + 1);
    out.end_object();
  }
  out.end_array();
}

void Show::write_result(JsonWriter& out) {
  out.name("result");
  if (!report_) return out.null();
  out.begin_object();
  out.boolean("passed", report_->passed());
  out.text("hash", fmt::format("{:016x}", report_->hash));
  out.name("complaints");
  out.begin_array();
  for (const std::string& complaint : report_->complaints) out.text(complaint);
  out.end_array();
  out.end_object();
}

}  // namespace quoris::sim
