// FormationGate: keeps clients away from the data of a cluster that is still forming
// (topology/formation.h).
//
// The founder's wait is short, so commands wait through it, as they do through CLIENT PAUSE. The
// wait for the members of bootstrap-expect has no bound, so commands get -LOADING.
// Invariant: a gate that has opened never closes.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "command/table.h"

namespace quoris::server {

class Runtime;

// True for commands that write the data set out, such as SAVE and SYNC.
[[nodiscard]] bool saves_data(const command::CommandSpec& spec);

// True for CONSISTENCY ALL SET k v: a request that runs another one.
[[nodiscard]] bool runs_at_level(const command::Command& command,
                                 std::span<const std::string_view> arguments);

class FormationGate {
 public:
  FormationGate(Runtime& runtime, bool is_in_cluster)
      : runtime_(runtime), state_(is_in_cluster ? State::refusing : State::open) {}

  // Follows the map. True: the commands that it held back may try again.
  [[nodiscard]] bool update() { return is_closed() && follow_map(); }

  [[nodiscard]] bool is_closed() const { return state_ != State::open; }

  // True if the request has to wait.
  [[nodiscard]] bool holds_back(const command::Command& command,
                                std::span<const std::string_view> arguments) const;

  // Returns the error for the command, or nothing.
  [[nodiscard]] std::string refusal(const command::Command& command) const;

 private:
  enum class State : uint8_t { refusing, holding, open };

  [[nodiscard]] bool follow_map();
  [[nodiscard]] State state_by_map();

  Runtime& runtime_;
  State state_;
  std::optional<uint64_t> holds_until_ns_;
};

}  // namespace quoris::server
