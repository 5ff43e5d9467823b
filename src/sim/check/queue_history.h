// QueueHistory: checks the pushes and pops of one FIFO queue against its final contents.
//
// A pop either returns its element (BLPOP) or also moves it to a second list (BLMOVE). No element
// is taken twice, none is lost unless an uncertain pop can have taken it, elements leave in the
// order in which they came, and a pop times out only if the queue can have been empty meanwhile.
// While nothing delays requests, no pop waits long beside an element. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/history.h"

namespace quoris::sim {

struct QueueHistory {
  struct Push {
    size_t producer = 0;
    uint64_t connection = 0;
    Outcome outcome = Outcome::unknown;
    uint64_t sent_us = 0;
    uint64_t ended_us = 0;
  };

  struct Pop {
    bool moves = false;
    Outcome outcome = Outcome::unknown;
    std::optional<size_t> element = {};  // nullopt with ok: it timed out
    uint64_t sent_us = 0;
    uint64_t ended_us = 0;
    uint64_t undelayed_since_us = ~uint64_t{0};  // no fault has delayed it from then to its end
  };

  // An element is the index of its push. A connection's pushes are in the order sent.
  std::vector<Push> pushes;
  std::vector<Pop> pops;
  std::vector<size_t> queued;  // in the end
  std::vector<size_t> moved;   // in the end
  // How long a pop may wait beside an element while no other pop is served.
  uint64_t wake_us_max = 0;

  // No element shows whose push was refused or never sent. This holds even if data was lost.
  // Returns the violation, or an empty string.
  [[nodiscard]] std::string check_origins() const;

  // Returns the violation, or an empty string. REQUIRES: check_origins() has found none.
  [[nodiscard]] std::string check_queue() const;
};

}  // namespace quoris::sim
