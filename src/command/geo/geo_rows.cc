// Rows of the geo commands.
#include <array>
#include <span>

#include "base/text.h"
#include "command/geo/geo_commands.h"
#include "command/row_parts.h"
#include "command/table.h"

namespace quoris::command {

namespace {

constexpr auto kGeoaddHistory = std::to_array<HistoryNote>({
    {"6.2.0", "Options `CH`, `NX` and `XX`."},
});

constexpr auto kGeoCondition = std::to_array<Argument>({
    word("nx", "NX"),
    word("xx", "XX"),
});

constexpr auto kLongitudeLatitudeMember = std::to_array<Argument>({
    {.name = "longitude", .type = ArgumentType::floating},
    {.name = "latitude", .type = ArgumentType::floating},
    {.name = "member"},
});

constexpr auto kGeoaddArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "condition",
     .type = ArgumentType::oneof,
     .since = "6.2.0",
     .flags = Argument::optional,
     .arguments = kGeoCondition},
    optional_word("change", "CH", "6.2.0"),
    {.name = "longitude_latitude_member",
     .type = ArgumentType::block,
     .flags = Argument::multiple,
     .arguments = kLongitudeLatitudeMember},
});

constexpr auto kGeoUnit = std::to_array<Argument>({
    word("m", "M"),
    word("km", "KM"),
    word("ft", "FT"),
    word("mi", "MI"),
});

constexpr auto kGeodistArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "member1"},
    {.name = "member2"},
    {.name = "unit",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kGeoUnit},
});

constexpr auto kGeohashArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "member", .flags = Argument::multiple},
});

// What the _RO form of a command takes: the arguments but for the last two, STORE and STOREDIST.
constexpr std::span<const Argument> without_store(std::span<const Argument> arguments) {
  return arguments.first(arguments.size() - 2);
}

// As the key specs say it, and the key that is written to. Options begin at `kOptions`.
template <uint32_t kOptions>
bool find_georadius_keys(const CommandTable&, std::span<const std::string_view> arguments,
                         std::vector<FoundKey>& keys) {
  keys.push_back({.position = 1, .flags = key_ro | key_access});
  const auto is = [&arguments](uint32_t at, std::string_view word) {
    return equals_ignoring_case(arguments[at], word);
  };
  const auto last = static_cast<uint32_t>(arguments.size() - 1);
  for (const std::string_view option : {"STORE", "STOREDIST"}) {
    uint32_t at = kOptions;
    while (at < last && !is(at, option)) ++at;
    if (at < last) keys.push_back({.position = at + 1, .flags = key_ow | key_update});
  }
  uint32_t target = 0;
  for (uint32_t at = kOptions; at < last; ++at) {
    if (is(at, "COUNT")) {
      ++at;
    } else if (is(at, "STORE") || is(at, "STOREDIST")) {
      target = ++at;
    }
  }
  add_written_key(keys, target);
  return true;
}

constexpr auto kGeoradiusKeys = std::to_array<KeySpec>({
    keys_at(1, key_ro | key_access),
    {.flags = key_ow | key_update,
     .begin = KeySpec::Begin::keyword,
     .keyword = "STORE",
     .keyword_start = 6},
    {.flags = key_ow | key_update,
     .begin = KeySpec::Begin::keyword,
     .keyword = "STOREDIST",
     .keyword_start = 6},
});

constexpr auto kGeoradiusHistory = std::to_array<HistoryNote>({
    {"6.2.0", "`COUNT` takes `ANY`."},
    {"7.0.0", "Units in upper case."},
});

constexpr auto kGeoCount = std::to_array<Argument>({
    {.name = "count", .type = ArgumentType::integer, .token = "COUNT"},
    optional_word("any", "ANY", "6.2.0"),
});

constexpr auto kGeoOrder = std::to_array<Argument>({
    word("asc", "ASC"),
    word("desc", "DESC"),
});

constexpr auto kGeoradiusArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "longitude", .type = ArgumentType::floating},
    {.name = "latitude", .type = ArgumentType::floating},
    {.name = "radius", .type = ArgumentType::floating},
    {.name = "unit", .type = ArgumentType::oneof, .arguments = kGeoUnit},
    optional_word("withcoord", "WITHCOORD"),
    optional_word("withdist", "WITHDIST"),
    optional_word("withhash", "WITHHASH"),
    {.name = "count",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kGeoCount},
    {.name = "order",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kGeoOrder},
    {.name = "key",
     .type = ArgumentType::key,
     .token = "STORE",
     .key_spec_index = 1,
     .flags = Argument::optional},
    {.name = "key",
     .type = ArgumentType::key,
     .token = "STOREDIST",
     .key_spec_index = 2,
     .flags = Argument::optional},
});

constexpr auto kGeoradiusRoHistory = std::to_array<HistoryNote>({
    {"6.2.0", "`COUNT` takes `ANY`."},
});

constexpr auto kGeoradiusbymemberKeys = std::to_array<KeySpec>({
    keys_at(1, key_ro | key_access),
    {.flags = key_ow | key_update,
     .begin = KeySpec::Begin::keyword,
     .keyword = "STORE",
     .keyword_start = 5},
    {.flags = key_ow | key_update,
     .begin = KeySpec::Begin::keyword,
     .keyword = "STOREDIST",
     .keyword_start = 5},
});

constexpr auto kGeoradiusbymemberHistory = std::to_array<HistoryNote>({
    {"7.0.0", "Units in upper case."},
});

constexpr auto kCount2 = std::to_array<Argument>({
    {.name = "count", .type = ArgumentType::integer, .token = "COUNT"},
    optional_word("any", "ANY"),
});

constexpr auto kGeoradiusbymemberArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "member"},
    {.name = "radius", .type = ArgumentType::floating},
    {.name = "unit", .type = ArgumentType::oneof, .arguments = kGeoUnit},
    optional_word("withcoord", "WITHCOORD"),
    optional_word("withdist", "WITHDIST"),
    optional_word("withhash", "WITHHASH"),
    {.name = "count",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kCount2},
    {.name = "order",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kGeoOrder},
    {.name = "key",
     .type = ArgumentType::key,
     .token = "STORE",
     .key_spec_index = 1,
     .flags = Argument::optional},
    {.name = "key",
     .type = ArgumentType::key,
     .token = "STOREDIST",
     .key_spec_index = 2,
     .flags = Argument::optional},
});

constexpr auto kLongitudeLatitude = std::to_array<Argument>({
    {.name = "longitude", .type = ArgumentType::floating},
    {.name = "latitude", .type = ArgumentType::floating},
});

constexpr auto kGeoFrom = std::to_array<Argument>({
    {.name = "member", .token = "FROMMEMBER"},
    {.name = "longitude_latitude",
     .type = ArgumentType::block,
     .token = "FROMLONLAT",
     .arguments = kLongitudeLatitude},
});

constexpr auto kCircle = std::to_array<Argument>({
    {.name = "radius", .type = ArgumentType::floating, .token = "BYRADIUS"},
    {.name = "unit", .type = ArgumentType::oneof, .arguments = kGeoUnit},
});

constexpr auto kBox = std::to_array<Argument>({
    {.name = "width", .type = ArgumentType::floating, .token = "BYBOX"},
    {.name = "height", .type = ArgumentType::floating},
    {.name = "unit", .type = ArgumentType::oneof, .arguments = kGeoUnit},
});

constexpr auto kPolygon = std::to_array<Argument>({
    {.name = "num-vertices", .type = ArgumentType::integer, .token = "BYPOLYGON"},
    {.name = "first-vertex", .type = ArgumentType::block, .arguments = kLongitudeLatitude},
    {.name = "second-vertex", .type = ArgumentType::block, .arguments = kLongitudeLatitude},
    {.name = "vertices",
     .type = ArgumentType::block,
     .flags = Argument::multiple,
     .arguments = kLongitudeLatitude},
});

constexpr auto kGeoBy = std::to_array<Argument>({
    {.name = "circle", .type = ArgumentType::block, .arguments = kCircle},
    {.name = "box", .type = ArgumentType::block, .arguments = kBox},
});

constexpr auto kGeoAroundCentre = std::to_array<Argument>({
    {.name = "from", .type = ArgumentType::oneof, .arguments = kGeoFrom},
    {.name = "by", .type = ArgumentType::oneof, .arguments = kGeoBy},
});

constexpr auto kGeoArea = std::to_array<Argument>({
    {.name = "around-center", .type = ArgumentType::block, .arguments = kGeoAroundCentre},
    {.name = "polygon", .type = ArgumentType::block, .arguments = kPolygon},
});

constexpr auto kGeosearchArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "area", .type = ArgumentType::oneof, .arguments = kGeoArea},
    {.name = "order",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kGeoOrder},
    {.name = "count",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kCount2},
    optional_word("withcoord", "WITHCOORD"),
    optional_word("withdist", "WITHDIST"),
    optional_word("withhash", "WITHHASH"),
});

constexpr auto kGeosearchstoreKeys = std::to_array<KeySpec>({
    keys_at(1, key_ow | key_update),
    keys_at(2, key_ro | key_access),
});

constexpr auto kGeosearchstoreArguments = std::to_array<Argument>({
    key_argument("destination"),
    key_argument("source", 1),
    {.name = "area", .type = ArgumentType::oneof, .arguments = kGeoArea},
    {.name = "order",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kGeoOrder},
    {.name = "count",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kCount2},
    optional_word("storedist", "STOREDIST"),
});

constexpr auto kGeoRows = std::to_array<CommandSpec>({
    {.name = "GEOADD",
     .arity = -5,
     .flags = write | denyoom | batched_write,
     .extra_categories = cat_geo,
     .keys = kKeyUpdated,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "3.2.0",
     .complexity = "O(log(N)) for each member, N being the size of the index",
     .summary = "Adds members with their coordinates to a geospatial index, which is a sorted set.",
     .history = kGeoaddHistory,
     .arguments = kGeoaddArguments,
     .handler = &handle_geoadd},
    {.name = "GEODIST",
     .arity = -4,
     .flags = readonly,
     .extra_categories = cat_geo,
     .keys = kKeyRead,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "3.2.0",
     .complexity = "O(1)",
     .summary = "Measures how far two members are apart.",
     .arguments = kGeodistArguments,
     .handler = &handle_geodist},
    {.name = "GEOHASH",
     .arity = -2,
     .flags = readonly,
     .extra_categories = cat_geo,
     .keys = kKeyRead,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "3.2.0",
     .complexity = "O(1) for each member",
     .summary = "Returns the positions of members as geohash strings.",
     .arguments = kGeohashArguments,
     .handler = &handle_geohash},
    {.name = "GEOPOS",
     .arity = -2,
     .flags = readonly,
     .extra_categories = cat_geo,
     .keys = kKeyRead,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "3.2.0",
     .complexity = "O(1) for each member",
     .summary = "Returns the longitude and latitude of members.",
     .arguments = kGeohashArguments,
     .handler = &handle_geopos},
    {.name = "GEORADIUS",
     .arity = -6,
     .flags = write | denyoom,
     .extra_categories = cat_geo,
     .keys = kGeoradiusKeys,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "3.2.0",
     .complexity = "O(N + log(M)), N being the members near the circle, M all",
     .summary = "Finds members within a distance of a point.",
     .deprecated_since = "6.2.0",
     .replaced_by = "`GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` argument",
     .history = kGeoradiusHistory,
     .arguments = kGeoradiusArguments,
     .key_finder = &find_georadius_keys<6>,
     .handler = &handle_georadius},
    {.name = "GEORADIUS_RO",
     .arity = -6,
     .flags = readonly,
     .extra_categories = cat_geo,
     .keys = kKeyRead,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "3.2.10",
     .complexity = "O(N + log(M)), N being the members near the circle, M all",
     .summary = "Finds members within a distance of a point, and never stores them.",
     .deprecated_since = "6.2.0",
     .replaced_by = "`GEOSEARCH` with the `BYRADIUS` argument",
     .history = kGeoradiusRoHistory,
     .arguments = without_store(kGeoradiusArguments),
     .handler = &handle_georadius_ro},
    {.name = "GEORADIUSBYMEMBER",
     .arity = -5,
     .flags = write | denyoom,
     .extra_categories = cat_geo,
     .keys = kGeoradiusbymemberKeys,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "3.2.0",
     .complexity = "O(N + log(M)), N being the members near the circle, M all",
     .summary = "Finds members within a distance of another one.",
     .deprecated_since = "6.2.0",
     .replaced_by =
         "`GEOSEARCH` and `GEOSEARCHSTORE` with the `BYRADIUS` and `FROMMEMBER` arguments",
     .history = kGeoradiusbymemberHistory,
     .arguments = kGeoradiusbymemberArguments,
     .key_finder = &find_georadius_keys<5>,
     .handler = &handle_georadiusbymember},
    {.name = "GEORADIUSBYMEMBER_RO",
     .arity = -5,
     .flags = readonly,
     .extra_categories = cat_geo,
     .keys = kKeyRead,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "3.2.10",
     .complexity = "O(N + log(M)), N being the members near the circle, M all",
     .summary = "Finds members within a distance of another one, and never stores them.",
     .deprecated_since = "6.2.0",
     .replaced_by = "`GEOSEARCH` with the `BYRADIUS` and `FROMMEMBER` arguments",
     .arguments = without_store(kGeoradiusbymemberArguments),
     .handler = &handle_georadiusbymember_ro},
    {.name = "GEOSEARCH",
     .arity = -7,
     .flags = readonly,
     .extra_categories = cat_geo,
     .keys = kKeyRead,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "6.2.0",
     .complexity = "O(N + log(M)), N being the members near the shape, M all",
     .summary = "Finds members in a circle, a box or a polygon.",
     .history = kGeoradiusbymemberHistory,
     .arguments = kGeosearchArguments,
     .handler = &handle_geosearch},
    {.name = "GEOSEARCHSTORE",
     .arity = -8,
     .flags = write | denyoom,
     .extra_categories = cat_geo,
     .keys = kGeosearchstoreKeys,
     .group = CommandGroup::geo,
     .routing = Routing::one_slot,
     .since = "6.2.0",
     .complexity = "O(N + log(M)), N being the members near the shape, M all",
     .summary = "Stores the members in a circle, a box or a polygon under another key.",
     .history = kGeoradiusbymemberHistory,
     .arguments = kGeosearchstoreArguments,
     .handler = &handle_geosearchstore},
});

}  // namespace

std::span<const CommandSpec> geo_command_rows() { return kGeoRows; }

}  // namespace quoris::command
