// SiteWriters: clients that push unique values at both sites, whichever is the source.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sim/scenarios/standby/sites.h"

namespace quoris::sim {

class SiteWriters {
 public:
  using Lists = std::vector<std::vector<std::string>>;

  explicit SiteWriters(Sites& sites);

  // Begins a round, which has its own keys. REQUIRES: is_idle().
  void start();

  void stop() { is_running_ = false; }

  [[nodiscard]] bool is_idle() const { return busy_ == 0; }

  // Returns the commands that read this round's lists.
  [[nodiscard]] std::vector<Words> reads() const;

  // Returns what is wrong with the lists, or an empty string. An acknowledged value may be missing
  // only if it is in `saved_tails`.
  [[nodiscard]] std::string check(const Lists& lists, const std::string& saved_tails) const;

  // Returns true if `former` acknowledged a write that was sent after the other site's first one.
  [[nodiscard]] bool overlaps(size_t former) const;

  // Returns the longest time between two acknowledgements of this round, at either site.
  [[nodiscard]] uint64_t longest_pause_us() const { return longest_pause_us_; }

 private:
  struct Push {
    size_t site = 0;
    size_t lists = 1;  // more in a transaction
    Outcome outcome = Outcome::unknown;
    uint64_t sent_us = 0;
    uint64_t ended_us = 0;
  };

  void push(ScriptedClient& client, size_t site);
  [[nodiscard]] std::string key(size_t index) const;
  [[nodiscard]] std::string value(size_t index) const;

  std::vector<std::unique_ptr<ScriptedClient>> clients_;  // alternating between the sites
  std::vector<Push> pushes_;
  size_t round_ = 0;
  size_t busy_ = 0;
  bool is_running_ = false;
  uint64_t acknowledged_us_ = 0;
  uint64_t longest_pause_us_ = 0;
};

}  // namespace quoris::sim
