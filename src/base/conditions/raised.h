// RaisedConditions: the conditions that a node's modules have raised and not yet cleared.
//
// Only files that name a condition include table.h, so a new row recompiles little.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace quoris {

enum class Condition : uint8_t;

class RaisedConditions {
 public:
  // `detail` is a clause such as "n2 has 3 MB free". If it is empty, the row's cause is shown.
  // Readiness probes show it without a login, so it holds no secret.
  void raise(Condition condition, std::string detail = {}) {
    details_[condition] = std::move(detail);
  }

  void clear(Condition condition) { details_.erase(condition); }

  // Raises the condition, or clears it if `detail` is empty.
  void set(Condition condition, std::string detail) {
    if (detail.empty()) return clear(condition);
    raise(condition, std::move(detail));
  }

  [[nodiscard]] bool has(Condition condition) const { return details_.contains(condition); }

  [[nodiscard]] const std::map<Condition, std::string>& all() const { return details_; }

 private:
  std::map<Condition, std::string> details_;
};

}  // namespace quoris
