#include "search/index/field_values.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/text.h"
#include "types/json/path/matches.h"

namespace quoris::search {
namespace {

constexpr size_t kStepsPerPath = 10;
constexpr size_t kStepsPerJsonStep = 2;

}  // namespace

std::optional<double> parse_field_number(std::string_view text) {
  const std::optional<double> number = parse_double(text);
  return number == 0.0 ? 0.0 : number;
}

std::optional<command::geo::Place> parse_field_place(std::string_view text) {
  const size_t split = text.find_first_of(", ");
  if (split == std::string_view::npos) return std::nullopt;
  const size_t second = std::min(text.find_first_not_of(' ', split + 1), text.size());
  const std::optional<double> longitude = parse_double(text.substr(0, split));
  const std::optional<double> latitude = parse_double(text.substr(second));
  if (!longitude || std::abs(*longitude) > command::geo::kLongitudeMax) return std::nullopt;
  if (!latitude || std::abs(*latitude) > command::geo::kLatitudeMax) return std::nullopt;
  return command::geo::Place{.longitude = *longitude, .latitude = *latitude};
}

FieldPath::FieldPath(std::string_view text) {
  Breath breath;
  types::json::Budget budget(breath);
  auto path = types::json::parse_path(text, budget);
  if (!path) return;
  path->text = {};
  path_ = std::make_shared<const types::json::Path>(std::move(*path));
}

std::optional<std::vector<types::json::Value>> FieldPath::find(types::json::Value root, Work& work,
                                                               Breath& breath,
                                                               MemoryGuard& memory) const {
  std::vector<types::json::Value> values;
  if (path_ == nullptr) return values;
  const uint64_t before = breath.total();
  types::json::Budget budget(breath, true, &memory);
  const auto matches =
      types::json::find_matches(root, path_->segments, types::json::Wanted::values, budget);
  work.spend(kStepsPerPath + kStepsPerJsonStep * (breath.total() - before));
  if (!matches) return std::nullopt;
  values.reserve(matches->all.size());
  for (const types::json::Match& match : matches->all) values.push_back(match.value);
  return values;
}

bool FieldPath::all_matches(types::json::Value root, Work& work, Breath& breath,
                            const std::function<bool(types::json::Value)>& test) const {
  if (path_ == nullptr) return true;
  const uint64_t before = breath.total();
  types::json::Budget budget(breath);
  const bool is_accepted = types::json::all_matches(root, path_->segments, budget, test);
  work.spend(kStepsPerPath + kStepsPerJsonStep * (breath.total() - before));
  return is_accepted;
}

}  // namespace quoris::search
