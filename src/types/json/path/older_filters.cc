#include "types/json/path/older_filters.h"

#include <algorithm>
#include <array>

#include "base/text.h"
#include "types/json/path/path.h"

namespace quoris::types::json {

namespace {

// A recursive filter selects a scalar twice there: as a child, and as itself.
bool filter_depends_on_version(const Filter& filter, bool is_recursive) {
  const auto depends = [is_recursive](const Term& term) {
    const bool is_bare = term.type == Term::Type::current && term.segments.empty();
    return is_bare ? is_recursive : !are_static(term.segments);
  };
  return depends(filter.left) || depends(filter.right) ||
         std::ranges::any_of(filter.operands, [is_recursive](const Filter& operand) {
           return filter_depends_on_version(operand, is_recursive);
         });
}

bool path_depends_on_version(std::string_view text) {
  if (text.find('?') == std::string_view::npos) return false;
  Breath breath;
  Budget budget(breath, false);
  const Checked<Path> path = parse_path(text, budget);
  return path && std::ranges::any_of(path->segments, [](const Segment& segment) {
           return segment.filter &&
                  filter_depends_on_version(*segment.filter, segment.is_recursive);
         });
}

}  // namespace

bool has_older_filters(int64_t version) {
  constexpr int64_t kPatches = 100;
  constexpr int64_t kFirstNewSeries = 8'07'00;  // the previews of 8.8
  constexpr auto kBackports = std::to_array<int64_t>({2'08'18, 8'00'08, 8'02'11, 8'04'05, 8'06'04});
  return version < kFirstNewSeries && std::ranges::none_of(kBackports, [version](int64_t first) {
           return version / kPatches == first / kPatches && version >= first;
         });
}

bool depends_on_filter_version(std::span<const std::string_view> words) {
  constexpr std::string_view kPrefix = "JSON.";
  if (words.size() < 3 || !equals_ignoring_case(words[0].substr(0, kPrefix.size()), kPrefix))
    return false;
  const size_t step = equals_ignoring_case(words[0], "JSON.MSET") ? 3 : words.size();
  for (size_t at = 2; at < words.size(); at += step) {
    if (path_depends_on_version(words[at])) return true;
  }
  return false;
}

}  // namespace quoris::types::json
