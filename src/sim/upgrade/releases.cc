#include "sim/upgrade/releases.h"

#include <algorithm>
#include <array>

namespace quoris::sim {

namespace {

constexpr auto kOlderReleases = std::to_array<Release>({
    {.name = "0.4.0", .bus_version = 12, .weight = 3},
    {.name = "0.5.0", .bus_version = 13, .weight = 2},
});

constexpr auto kWireRanges = std::to_array<WireRange>({
    {"0.4.0", WireFamily::bus_message, 1, 7},
    {"0.4.0", WireFamily::bus_message, 10, 15},
    {"0.4.0", WireFamily::bus_message, 20, 28},
    {"0.4.0", WireFamily::bus_message, 40, 47},
    {"0.4.0", WireFamily::bus_message, 60, 61},
    {"0.4.0", WireFamily::bus_message, 70, 73},
    {"0.4.0", WireFamily::bus_message, 80, 82},
    {"0.4.0", WireFamily::notification, 1, 14},
    {"0.4.0", WireFamily::notification, 20, 27},
    {"0.4.0", WireFamily::notification, 36, 36},
    {"0.4.0", WireFamily::notification, 40, 41},
    {"0.4.0", WireFamily::notification, 46, 46},
    {"0.4.0", WireFamily::notification, 48, 48},
    {"0.4.0", WireFamily::notification, 51, 51},
    {"0.4.0", WireFamily::item, 0, 48},
    {"0.4.0", WireFamily::batch_step, 0, 5},
    {"0.4.0", WireFamily::request, 1, 12},
    {"0.4.0", WireFamily::request, 16, 18},
    {"0.4.0", WireFamily::request, 20, 21},
    {"0.4.0", WireFamily::request_flag, 1, 1},
    {"0.4.0", WireFamily::map_change, 0, 22},
    {"0.4.0", WireFamily::mutation, 1, 18},
    {"0.4.0", WireFamily::data_format, 1, 7},
    {"0.4.0", WireFamily::data_format, 9, 10},
    {"0.5.0", WireFamily::bus_message, 48, 49},
    {"0.5.0", WireFamily::notification, 55, 55},
    {"0.5.0", WireFamily::notification, 64, 65},
    {"0.5.0", WireFamily::batch_step, 6, 6},
    {"0.5.0", WireFamily::request, 22, 25},
    {"0.5.0", WireFamily::mutation, 19, 19, "upgrade: move_key mutations begin"},
    {"0.5.0", WireFamily::data_format, 11, 12},
    {"0.6.0", WireFamily::bus_message, 50, 50},
    {"0.6.0", WireFamily::item, 50, 50},
    {"0.6.0", WireFamily::mutation, 20, 20},
    {"0.6.0", WireFamily::data_format, 13, 13},
    {"0.6.0", WireFamily::notification, 42, 43},
});

}  // namespace

std::span<const Release> older_releases() { return kOlderReleases; }

const Release* find_older_release(std::string_view name) {
  const auto found = std::ranges::find(kOlderReleases, name, &Release::name);
  return found == kOlderReleases.end() ? nullptr : &*found;
}

const WireRange* find_wire_range(WireFamily family, uint64_t ordinal) {
  const auto found = std::ranges::find_if(kWireRanges, [&](const WireRange& range) {
    return range.family == family && range.first <= ordinal && ordinal <= range.last;
  });
  return found == kWireRanges.end() ? nullptr : &*found;
}

bool knows(const Release& release, WireFamily family, uint64_t ordinal) {
  const WireRange* const range = find_wire_range(family, ordinal);
  const Release* const first = range == nullptr ? nullptr : find_older_release(range->since);
  return first != nullptr && first <= &release;
}

std::string_view name_of(WireFamily family) {
  static constexpr auto kNames = std::to_array<std::string_view>(
      {"bus message", "notification", "item", "batch step", "request kind", "request flag",
       "map change", "mutation kind", "data format"});
  return kNames.at(static_cast<size_t>(family));
}

}  // namespace quoris::sim
