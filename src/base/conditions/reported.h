// A condition as one member reports it to the others. It carries its name and severity, so a node
// can show the conditions of a later release.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/fields.h"

namespace quoris {

inline constexpr size_t kReportedConditionsMax = 64;
inline constexpr size_t kReportedDetailBytesMax = 400;

struct ReportedCondition {
  std::string name{};
  uint8_t severity = 0;
  std::string detail{};

  static constexpr FieldList<&ReportedCondition::name, &ReportedCondition::severity,
                             &ReportedCondition::detail>
      kFields{};
};

}  // namespace quoris
