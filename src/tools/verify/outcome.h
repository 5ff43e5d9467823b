// OutcomeCheck: verifies that the target of a restore or an import has the keys that were written.
//
// The target's clients may change keys meanwhile, which is no failure. So a difference fails the
// check only if keys are missing and the target has evicted keys or restarted, or if the target has
// had no other client. Other differences, and a user who may not read, get a warning.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/verify/comparison.h"

namespace quoris::tools {

class OutcomeCheck {
 public:
  explicit OutcomeCheck(Client& target) : target_(target) {}

  // Notes the target's counters. Call it before the first write.
  [[nodiscard]] Status begin();

  [[nodiscard]] Status verify(const KeySource& written, const LineSink& print);

  // Returns true if the target may have evicted or lost keys since begin().
  [[nodiscard]] bool suspects_loss();

 private:
  // Returns what has removed keys since begin(); empty if nothing is known to.
  [[nodiscard]] std::string cause_of_loss(const resp::Value& info);
  [[nodiscard]] std::string cause_at_members(const resp::Value& info);
  [[nodiscard]] bool was_only_client(const resp::Value& info) const;

  Client& target_;
  resp::Value info_before_;
  HostPort address_before_;
  uint64_t connections_before_ = 0;
  uint64_t began_us_ = 0;
};

}  // namespace quoris::tools
