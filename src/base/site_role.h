// `site_role` in INFO replication: whether a node's site follows another site.
//
// `role` doesn't tell that. It is meant for client libraries, and is also `slave` on a replica
// inside a cluster.
#pragma once

#include <string_view>

namespace quoris {

// Redis lacks `site_role`. Its `role` has the same meaning.
[[nodiscard]] inline bool is_standby_site(std::string_view info) {
  const auto has = [info](std::string_view text) {
    return info.find(text) != std::string_view::npos;
  };
  return has(has("\nsite_role:") ? "\nsite_role:standby" : "\nrole:slave");
}

}  // namespace quoris
