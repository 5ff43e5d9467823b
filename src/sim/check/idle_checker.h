// IdleChecker: once the clients have gone, every table returns to its idle size
// (base/table_sizes.h).
//
// A restart would hide a leak, but the run's last restarts need the keys. So the tables are checked
// twice: before those restarts with the keys still there, and at the very end without them.
// Unlike other checkers this one acts on the world, and shortens timeouts instead of waiting.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "sim/clients/scripted_client.h"
#include "sim/observer.h"

namespace quoris::sim {

class IdleChecker final : public Checker {
 public:
  using Checker::Checker;

  [[nodiscard]] std::string_view name() const override { return "idle"; }

  // Disconnects all clients, and runs the world for at least `min_us`.
  // REQUIRES: the nodes serve no further client before they restart.
  void check_without_clients(uint64_t min_us);

  // Deletes all keys. REQUIRES: the other checkers have finished.
  void check_without_keys();

 private:
  void dismiss_clients();
  void await_idle_sizes(uint64_t min_us, bool has_keys);

  std::optional<ScriptedClient> client_;
  bool is_flushed_ = false;
};

}  // namespace quoris::sim
