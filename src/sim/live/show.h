// Show: runs that are watched, one after the other, with their time under control (`--serve`).
//
// Watchers ask for status() and give orders; both come from within Edge::serve, so between two
// events. Looking changes nothing. What is done to nodes by hand is added to the run's options, and
// the command line that is shown repeats it. The first run begins when somebody looks.
// show.cc has the life of runs, show_orders.cc what may be asked for, show_status.cc what is told.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/env.h"
#include "base/json_writer.h"
#include "base/result.h"
#include "base/units.h"
#include "sim/director.h"
#include "sim/live/pace.h"
#include "sim/machine.h"
#include "sim/simulation.h"
#include "sim/trace.h"

namespace quoris::sim {

class Show final : private Director {
 public:
  static constexpr size_t kStoryMax = 40;  // sentences that are kept

  struct Edge {
    Clock& clock;  // the real one
    // Lets watchers in for so long, or until wake(); 0: what has come already.
    std::function<void(uint64_t us)> serve;
    std::function<void()> wake;
    PrintLine print;  // the verdict on each run
  };

  // `options` as run_simulation() takes them, with the port.
  Show(const SimOptions& options, Edge edge) : options_(options), edge_(std::move(edge)) {}

  // Returns after close().
  void run();

  void close();

  // --- for watchers -----------------------------------------------------------------------------
  // What the node that is looked at answers to STATUS, as JSON, with a member "simulation"; that
  // one alone while no such node answers.
  [[nodiscard]] std::string status();

  // The same node's answer to STATUS HISTORY; an empty object while no such node answers.
  [[nodiscard]] std::string history();

  // The words behind SIM.
  [[nodiscard]] Status take_order(std::span<const std::string_view> words);

 private:
  // --- Director
  void on_start(World& world, FaultDriver& faults) override;
  [[nodiscard]] bool may_go_on() override;
  void on_end(const SimReport& report) override;

  [[nodiscard]] uint64_t outside_us() { return edge_.clock.monotonic_ns() / kNsPerUs; }

  void tell(std::string_view sentence);
  void give_up();

  // --- show_orders.cc
  struct Order;
  [[nodiscard]] Status check_goes_on() const;
  [[nodiscard]] Status run_on();
  [[nodiscard]] Status step(std::string_view length);
  [[nodiscard]] Status go_to(std::string_view seconds);
  [[nodiscard]] Status set_speed(std::string_view speed);
  [[nodiscard]] Status do_by_hand(ActKind kind, std::string_view node);
  [[nodiscard]] Status look_at(std::string_view node);
  [[nodiscard]] Status begin_again();
  [[nodiscard]] Status begin_seed(std::string_view seed);
  [[nodiscard]] Result<size_t> parse_node(std::string_view text) const;

  // --- show_status.cc
  [[nodiscard]] Machine* seen_machine();
  void write_simulation(JsonWriter& out);
  void write_time(JsonWriter& out);
  void write_machines(JsonWriter& out);
  void write_acts(JsonWriter& out);
  void write_result(JsonWriter& out);

  SimOptions options_;  // of the run at hand, with what was done by hand so far
  Edge edge_;
  Pace pace_;
  World* world_ = nullptr;         // null: between two runs
  FaultDriver* faults_ = nullptr;  // the same
  std::optional<SimReport> report_;
  std::deque<std::string> story_;
  std::optional<size_t> looked_at_;  // nothing: the first node that answers
  uint64_t runs_ = 0;
  uint64_t serve_at_us_ = 0;  // by the time outside
  bool has_watchers_ = false;
  bool is_given_up_ = false;
  bool is_closed_ = false;
};

}  // namespace quoris::sim
