// The files of the manual that are generated from the table of conditions. Pure.
#pragma once

#include <string>

namespace quoris::server {

// docs/conditions.md
[[nodiscard]] std::string conditions_page();
// docs/alerts.yaml
[[nodiscard]] std::string alert_rules();

}  // namespace quoris::server
