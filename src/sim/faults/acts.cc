#include "sim/faults/acts.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

#include "base/text.h"
#include "base/units.h"
#include "sim/faults/faults.h"

namespace quoris::sim {

namespace {

constexpr auto kNames = std::to_array<std::string_view>({"kill", "stop", "start", "cut", "mend"});

constexpr size_t kDecimals = 6;

std::optional<ActKind> kind_of(std::string_view name) {
  const auto* const found = std::ranges::find(kNames, name);
  if (found == kNames.end()) return std::nullopt;
  return static_cast<ActKind>(found - kNames.begin());
}

// "12", "12.5": exact, unlike a double.
std::optional<uint64_t> seconds_us(std::string_view text) {
  constexpr uint64_t kSecondsMax = 1'000'000;
  const size_t point = std::min(text.find('.'), text.size());
  const std::optional<uint64_t> whole = parse_uint64(text.substr(0, point));
  if (!whole || *whole > kSecondsMax) return std::nullopt;
  if (point == text.size()) return *whole * kUsPerSecond;
  const std::string_view digits = text.substr(point + 1);
  const bool is_number =
      std::ranges::all_of(digits, [](char digit) { return digit >= '0' && digit <= '9'; });
  if (digits.empty() || digits.size() > kDecimals || !is_number) return std::nullopt;
  uint64_t part = 0;
  for (size_t i = 0; i < kDecimals; ++i) {
    part = part * 10 + (i < digits.size() ? static_cast<uint64_t>(digits[i] - '0') : 0);
  }
  return *whole * kUsPerSecond + part;
}

std::optional<Act> parse_act(std::string_view text) {
  const size_t colon = text.find(':');
  const size_t at = text.find('@');
  if (colon == std::string_view::npos || at == std::string_view::npos || at < colon) {
    return std::nullopt;
  }
  const std::optional<ActKind> kind = kind_of(text.substr(0, colon));
  const std::optional<uint64_t> node = parse_uint64(text.substr(colon + 1, at - colon - 1));
  const std::optional<uint64_t> at_us = seconds_us(text.substr(at + 1));
  if (!kind || !node || *node == 0 || !at_us) return std::nullopt;
  return Act{.kind = *kind, .node = *node - 1, .at_us = *at_us};
}

}  // namespace

std::string_view name_of(ActKind kind) { return kNames[static_cast<size_t>(kind)]; }

Result<std::vector<Act>> parse_acts(std::string_view text) {
  std::vector<Act> acts;
  for (const std::string_view word : words_of_faults(text)) {
    const std::optional<Act> act = parse_act(word);
    if (!act) {
      return Error{
          Errc::invalid_argument,
          fmt::format(
              "'{}' is not allowed; an action is written as kill:2@12.5: {}, a node, and seconds",
              word, fmt::join(kNames, ", "))};
    }
    if (acts.size() == kActsMax) {
      return Error{Errc::invalid_argument, fmt::format("at most {} actions are allowed", kActsMax)};
    }
    add_act(acts, *act);
  }
  return acts;
}

std::string format_acts(const std::vector<Act>& acts) {
  std::string text;
  for (const Act& act : acts) {
    text += fmt::format("{}{}:{}@{}.{:06}", text.empty() ? "" : ",", name_of(act.kind),
                        act.node + 1, act.at_us / kUsPerSecond, act.at_us % kUsPerSecond);
  }
  return text;
}

void add_act(std::vector<Act>& acts, const Act& act) {
  const auto place = std::ranges::upper_bound(acts, act.at_us, {}, &Act::at_us);
  acts.insert(place, act);
}

}  // namespace quoris::sim
