// Scenario: a node of another cluster keeps calling the founder, whose address it knows from the
// past. A founder whose cluster has formed goes on. One without seeds would yield to a claim
// (control/bootstrap/forming.h), so it is called as a vacant seed is.
#include <fmt/format.h>

#include <optional>
#include <string>

#include "cluster/bus/bus.h"
#include "cluster/topology/formation.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

namespace {

class Stranger final : public Scenario,
                       private bus::BusOwner,
                       private TurnHandler,
                       private LogSink {
 public:
  explicit Stranger(const Context& context)
      : Scenario(context),
        rng_(context.world.rng_for("stranger")),
        clock_(context.world.queue()),
        timers_(context.world.queue(), clock_),
        loop_(context.world.queue(), clock_),
        host_(context.world.network().add_host("10.9.0.1", loop_)),
        log_(*this) {
    timers_.set_after_fired([this] { loop_.wake(); });
  }

  [[nodiscard]] std::string_view name() const override { return "stranger"; }

  void start() override {}

  [[nodiscard]] bool is_idle() const override { return true; }

 private:
  void on_turn(Machine& machine) override {
    if (bus_ || machine.index() != 0 || machine.control() == nullptr) return;
    const control::Control& control = *machine.control();
    if (!control.is_member() || topology::is_forming(control.map())) return;
    // After a crash the node would not remember that its cluster has formed.
    if (control.storage()->has_failed()) return;
    begin_to_call(machine);
  }

  // The other cluster has the same name and secret.
  void begin_to_call(Machine& machine) {
    bus::LocalNode local = machine.member()->links().local();
    local.cluster_id = std::string(topology::kIdSize, 'c');
    local.facts.identity = std::string(topology::kIdSize, 'a');
    local.facts.number = NodeNumber{2};
    bus_.emplace(bus::Bus::Environment{.clock = clock_,
                                       .rng = rng_,
                                       .timers = timers_,
                                       .transport = world().network().transport(host_),
                                       .log = log_},
                 bus::BusOptions(), std::move(local), static_cast<bus::BusOwner&>(*this));
    loop_.set_turn_handler(this);
    bus_->set_members({{.number = NodeNumber{1},
                        .identity = machine.control()->self().file.is_lone_founder
                                        ? std::string(bus::kNobodysIdentity)
                                        : std::string(topology::kIdSize, 'b'),
                        .address = {.host = world().network().address(machine.host()),
                                    .port = Machine::kClusterPort}}});
    bus_->start();
  }

  void on_node_log(Machine& machine, LogLevel /*level*/, std::string_view line) override {
    if (machine.is_second_founder()) return;
    if (line.find("has created a second cluster") == std::string_view::npos) return;
    complain(fmt::format("{} us: {} has the right directory, and a stranger stops it",
                         world().now_us(), machine.name()));
  }

  void run_turn() override {
    bus_->receive();
    bus_->flush();
  }

  [[nodiscard]] bool wants_turn() const override { return bus_->wants_turn(); }

  // No handshake succeeds, so the bus has nothing to tell.
  std::optional<bus::Notice> admit(const bus::PeerFacts& /*peer*/) override { return std::nullopt; }

  void on_link_up(bus::PeerId /*peer*/, bus::LinkKind /*link*/) override {}

  void on_link_down(bus::PeerId /*peer*/, bus::LinkKind /*link*/,
                    bus::EndReason /*reason*/) override {}

  Status on_message(const bus::Sender& /*from*/, bus::Words /*words*/) override { return ok(); }

  void on_refused(const bus::RefusalReport& /*report*/) override {}

  void on_room(bus::PeerId /*peer*/, bus::LinkKind /*link*/) override {}

  void write(LogLevel /*level*/, std::string_view /*line*/) override {}

  SimRng rng_;
  SimClock clock_;
  SimTimers timers_;
  SimLoop loop_;
  HostId host_;
  Log log_;
  std::optional<bus::Bus> bus_;
};

}  // namespace

extern constexpr ScenarioRow kStrangerScenario = {
    .name = "stranger",
    .help = "another cluster calls the founder's address: a founder that has served goes on",
    .permille = 300,
    .make = &make_scenario<Stranger>};

}  // namespace quoris::sim
