// Scenario: clients that, like real libraries, change nodes only when they lose their connection.
//
// An isolated node must close such a connection instead of refusing its commands for ever.
#include <fmt/format.h>

#include <deque>

#include "routing/shared_data.h"
#include "sim/scenarios/client_scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

class StuckClientsScenario final : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  [[nodiscard]] std::string_view name() const override { return "stuck-clients"; }

  void start() override {
    for (size_t i = 0; i < kClients; ++i) {
      libraries_.push_back({.client = &add_client()});
      Library& library = libraries_.back();
      library.client->set_setup(
          {{"CLIENT", "SETINFO", "LIB-NAME", "simulated"}, {"CONSISTENCY", "QUORUM"}});
      read(library);
    }
  }

 private:
  static constexpr size_t kClients = 4;
  static constexpr uint64_t kPauseUs = 100'000;
  static constexpr size_t kRefusalsMax = 15;  // three of the node's sweeps

  struct Library {
    ScriptedClient* client = nullptr;
    uint64_t served_connection = 0;  // the last connection that has had a successful reply
    size_t refusals = 0;             // in a row, on that connection, by an isolated node
  };

  void read(Library& library) {
    if (is_finished()) return;
    send(*library.client, {{"GET", "stuck"}}, [this, &library](const Replies& replies) {
      check(library, replies[0]);
      library.client->after(kPauseUs, [this, &library] { read(library); });
    });
  }

  [[nodiscard]] bool is_isolated(size_t index) {
    server::Node* const node = world().machine(index).node();
    return node != nullptr && node->shared_data() != nullptr &&
           node->shared_data()->isolation().is_isolated();
  }

  void check(Library& library, const Reply& reply) {
    const uint64_t connection = library.client->connection();
    if (reply.is_ok()) library.served_connection = connection;
    const bool is_stuck = connection == library.served_connection &&
                          reply.code() == "UNAVAILABLE" && is_isolated(reply.node);
    library.refusals = is_stuck ? library.refusals + 1 : 0;
    if (library.refusals != kRefusalsMax) return;
    complain(fmt::format("an isolated node keeps a library's connection ({})", describe(reply)));
  }

  std::deque<Library> libraries_;
};

}  // namespace

extern constexpr ScenarioRow kStuckClientsScenario = {
    .name = "stuck-clients",
    .help = "an isolated node closes the connections of client libraries",
    .permille = 300,
    .configure = [](SimRng& /*rng*/,
                    SimOptions& options) { add_fault(options, FaultKind::long_cut); },
    .make = &make_scenario<StuckClientsScenario>};

}  // namespace quoris::sim
