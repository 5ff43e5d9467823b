#include "sim/upgrade/releases.h"

#include <algorithm>
#include <array>

namespace quoris::sim {

namespace {

constexpr auto kWireRanges = std::to_array<WireRange>({
    {WireFamily::bus_message, 1, 7},    {WireFamily::bus_message, 10, 15},
    {WireFamily::bus_message, 20, 28},  {WireFamily::bus_message, 40, 50},
    {WireFamily::bus_message, 60, 61},  {WireFamily::bus_message, 70, 76},
    {WireFamily::bus_message, 80, 82},  {WireFamily::notification, 1, 14},
    {WireFamily::notification, 20, 27}, {WireFamily::notification, 36, 36},
    {WireFamily::notification, 40, 43}, {WireFamily::notification, 46, 46},
    {WireFamily::notification, 48, 48}, {WireFamily::notification, 51, 51},
    {WireFamily::notification, 55, 57}, {WireFamily::notification, 64, 67},
    {WireFamily::notification, 80, 80}, {WireFamily::notification, 90, 90},
    {WireFamily::notification, 95, 96}, {WireFamily::item, 0, 54},
    {WireFamily::batch_step, 0, 6},     {WireFamily::request, 1, 12},
    {WireFamily::request, 16, 18},      {WireFamily::request, 20, 30},
    {WireFamily::request_flag, 1, 1},   {WireFamily::map_change, 0, 22},
    {WireFamily::mutation, 1, 21},      {WireFamily::data_format, 1, 7},
    {WireFamily::data_format, 9, 14},
});

constexpr Release kPreviousRelease{.name = "0.7.0", .bus_version = 14, .known = kWireRanges};

}  // namespace

bool Release::knows(WireFamily family, uint64_t ordinal) const {
  return std::ranges::any_of(known, [&](const WireRange& range) {
    return range.family == family && range.first <= ordinal && ordinal <= range.last;
  });
}

const Release& previous_release() { return kPreviousRelease; }

std::string_view name_of(WireFamily family) {
  static constexpr auto kNames = std::to_array<std::string_view>(
      {"bus message", "notification", "item", "batch step", "request kind", "request flag",
       "map change", "mutation kind", "data format"});
  return kNames.at(static_cast<size_t>(family));
}

}  // namespace quoris::sim
