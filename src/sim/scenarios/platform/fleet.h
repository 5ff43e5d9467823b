// Fleet: the machines that a platform runs for one cluster, and the flags that it gives them.
//
// Every start gets the same flags, as from a deployment's template. The seeds are the current
// members. Machines that run copies of a volume are not members.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "sim/world.h"

namespace quoris::sim {

class Fleet {
 public:
  struct Flags {
    std::string name{};
    std::string rack{};
    bool announces_host = true;  // false: the address in the data directory applies
  };

  // The world's first machines are the members. REQUIRES: no process has started.
  explicit Fleet(World& world);

  [[nodiscard]] const std::vector<Machine*>& members() const { return members_; }

  // Returns the members whose process runs and is not frozen.
  [[nodiscard]] std::vector<Machine*> running() const;

  [[nodiscard]] Flags& flags(const Machine& machine) { return flags_[machine.index()]; }

  // Changes a flag of the template. Running processes keep theirs.
  void declare(const std::string& name, const std::string& value);

  // Returns an empty machine with the flags of `model`. Its address has been unused the longest.
  [[nodiscard]] Machine& allocate(const Machine& model);
  void give_new_name(const Machine& machine);
  // Starts an allocated machine as a member.
  void launch(Machine& machine);
  // Ends its process, and erases its disk.
  void release(Machine& machine);

  // Logs what the platform does to a machine. Each such event counts as a new fault.
  void note(Machine& machine, std::string_view event);

  [[nodiscard]] uint64_t last_event_us() const { return last_event_us_; }

 private:
  void apply_flags(const Machine& machine, const server::Settings& settings,
                   member::StartConfig& config);

  World& world_;
  std::vector<Flags> flags_;  // by machine
  std::vector<Machine*> members_;
  std::deque<Machine*> unused_;
  size_t names_ = 0;
  uint64_t last_event_us_ = 0;
};

// Returns why /health/ready fails on the machine, or an empty string.
[[nodiscard]] std::string probe_readiness(Machine& machine);

}  // namespace quoris::sim
