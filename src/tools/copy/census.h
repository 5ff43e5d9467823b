// Census: what the masters of a site have reported at one time, and what two such reports say about
// the time between them. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "resp/reply_parser.h"

namespace quoris::tools::copying {

struct MasterReport {
  resp::Value info;                       // with the command statistics, if the server has them
  std::map<DbIndex, uint64_t> keys = {};  // only databases that have some

  // Changes with a restart or a failover.
  [[nodiscard]] std::string incarnation() const;
};

struct Census {
  std::vector<MasterReport> masters;

  [[nodiscard]] std::map<DbIndex, uint64_t> databases() const;
  [[nodiscard]] uint64_t keys() const;

  // These read a field of INFO: at the first master, or summed over all.
  [[nodiscard]] std::string field(const std::string& name) const;
  [[nodiscard]] uint64_t sum(const std::string& name) const;

  // Returns whether the first master reports a Redis version below this one.
  [[nodiscard]] bool is_older_than(uint64_t major, uint64_t minor) const;

  // Returns the calls of each command at all masters; a subcommand is named as in "config|set".
  [[nodiscard]] std::map<std::string, uint64_t> calls() const;
  [[nodiscard]] bool has_command_statistics() const;

  // Says why keys may have changed without being named on a feed; empty if none can have.
  [[nodiscard]] std::string_view gap_since(const Census& before) const;

  // Returns whether masters were replaced, and most of their keys are gone.
  [[nodiscard]] bool has_lost_keys_since(const Census& before) const;

  // These ask only the masters that are in both.
  [[nodiscard]] bool has_run_since(const Census& before, std::string_view command) const;
  [[nodiscard]] bool has_evicted_since(const Census& before) const;
};

}  // namespace quoris::tools::copying
