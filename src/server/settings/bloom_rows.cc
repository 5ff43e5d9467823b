// Settings for the Bloom filters that commands create without explicit parameters.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>

#include "base/text.h"
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

Result<Done, std::string> parse_bloom_error_rate(SettingValues& values,
                                                 const Custom::Input& input) {
  constexpr double kRateMax = 0.25;
  const std::optional<double> rate = parse_double(input.words.front());
  if (!rate || *rate <= 0 || *rate >= 1) {
    return std::string("argument must be between 0 and 1 exclusive");
  }
  values.bf_error_rate = std::min(*rate, kRateMax);
  return Done{};
}

std::string format_bloom_error_rate(const SettingValues& values) {
  return fmt::format("{}", values.bf_error_rate);
}

constexpr SettingRow kBloomSettingRows[] = {
    {.name = "bf-initial-size",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = Integer{.field = &SettingValues::bf_initial_size, .low = 1, .high = 1 << 30},
     .help = "Default capacity of a Bloom filter that BF.ADD, BF.MADD or BF.INSERT creates."},
    {.name = "bf-error-rate",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = Custom{.parse = &parse_bloom_error_rate,
                    .format = &format_bloom_error_rate,
                    .allowed = "a number above 0 and below 1"},
     .help = "Default false-positive rate of a Bloom filter that BF.ADD, BF.MADD or BF.INSERT "
             "creates. As in Redis 8, a rate above 0.25 counts as 0.25."},
    {.name = "bf-expansion-factor",
     .group = SettingGroup::data,
     .flags = all_nodes,
     .kind = Integer{.field = &SettingValues::bf_expansion_factor, .low = 0, .high = 32'768},
     .help = "Default factor by which each layer of a new Bloom filter is larger than the one "
             "before. With 0, new filters are `NONSCALING`."},
};

}  // namespace

std::span<const SettingRow> bloom_setting_rows() { return kBloomSettingRows; }

}  // namespace quoris::server
