// QuerySettings: the defaults and limits of queries that FT.CONFIG changes.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "search/limits.h"

namespace quoris::search {

inline constexpr int64_t kDefaultTimeoutMs = 10'000;

struct QuerySettings {
  int64_t dialect = 1;
  int64_t timeout_ms = kDefaultTimeoutMs;  // 0: one day
  int64_t search_results_max = kResultsMax;
  int64_t aggregate_results_max = kResultsMax;
};

// An option of FT.CONFIG.
struct ConfigOption {
  std::string_view name;
  std::string_view setting;  // empty if the value is fixed
  int64_t value = 0;
};

[[nodiscard]] inline std::vector<ConfigOption> config_options(const QuerySettings& now) {
  return {{"DEFAULT_DIALECT", "search-default-dialect", now.dialect},
          {"MAXAGGREGATERESULTS", "search-max-aggregate-results", now.aggregate_results_max},
          {"MAXPREFIXEXPANSIONS", "", kQueryNodesMax},
          {"MAXSEARCHRESULTS", "search-max-search-results", now.search_results_max},
          {"TIMEOUT", "search-timeout", now.timeout_ms}};
}

}  // namespace quoris::search
