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

  // Logs a fault that the platform causes on a machine.
  void note(Machine& machine, std::string_view event);
  // Logs an event that must do no harm, such as a start.
  void note_harmless(Machine& machine, std::string_view event);
  // Random faults go on until then.
  void note_faults_until(uint64_t time_us);

  // A nearly full disk may fail at any moment, so it counts as a new fault for as long as it lasts.
  void set_disks_limited(bool are_limited) { are_disks_limited_ = are_limited; }

  // Records a random fault that may have cost a node the end of its log.
  void note_risked_log() { has_risked_logs_ = true; }

  [[nodiscard]] bool has_risked_logs() const { return has_risked_logs_; }

  // Both may be in the future.
  [[nodiscard]] uint64_t last_event_us() const { return last_event_us_; }

  [[nodiscard]] uint64_t last_fault_us() const;

 private:
  void apply_flags(const Machine& machine, const server::Settings& settings,
                   member::StartConfig& config);

  World& world_;
  std::vector<Flags> flags_;  // by machine
  std::vector<Machine*> members_;
  std::deque<Machine*> unused_;
  size_t names_ = 0;
  uint64_t last_event_us_ = 0;
  uint64_t last_fault_us_ = 0;
  bool are_disks_limited_ = false;
  bool has_risked_logs_ = false;
};

// Returns why /health/ready fails on the machine, or an empty string.
[[nodiscard]] std::string probe_readiness(Machine& machine);

}  // namespace quoris::sim
