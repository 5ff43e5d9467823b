// FormationGate: keeps clients away from the data of a cluster that is still forming
// (topology/formation.h).
//
// The founding node's wait for other members is short, so commands block, as in CLIENT PAUSE. The
// wait for the members of bootstrap-expect has no bound, so commands get -LOADING.
// Invariant: a gate that has opened never closes.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "command/table.h"

namespace quoris::server {

class Runtime;

// Returns true for commands that write out the data set, such as SAVE and SYNC.
[[nodiscard]] bool saves_data(const command::CommandSpec& spec);

// Returns true for the commands of GateAction::use_data.
[[nodiscard]] bool uses_data(const command::CommandSpec& spec);

// Returns true for a CONSISTENCY that wraps another command, as in CONSISTENCY ALL SET k v.
[[nodiscard]] bool runs_at_level(const command::Command& command,
                                 std::span<const std::string_view> arguments);

class FormationGate {
 public:
  FormationGate(Runtime& runtime, bool is_in_cluster)
      : runtime_(runtime), state_(is_in_cluster ? State::refusing : State::open) {}

  // Updates the gate from the map. Returns true if the commands that it held back should retry.
  [[nodiscard]] bool update() { return is_closed() && follow_map(); }

  [[nodiscard]] bool is_closed() const { return state_ != State::open; }

 private:
  enum class State : uint8_t { refusing, holding, open };

  [[nodiscard]] bool follow_map();
  [[nodiscard]] State state_by_map();

  Runtime& runtime_;
  State state_;
  std::optional<uint64_t> holds_until_ns_;
};

}  // namespace quoris::server
