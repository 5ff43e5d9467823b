#include "sentinel/command_subset.h"

#include "base/text.h"

namespace quoris::server {

std::span<const command::CommandSpec> CommandSubset::collect(const command::CommandTable& all,
                                                             std::span<const Row> rows) {
  names_.reserve(rows.size());  // the specs refer to them
  for (const Row& row : rows) {
    const size_t bar = row.name.find('|');
    const std::string_view container = row.name.substr(0, bar == std::string_view::npos ? 0 : bar);
    const command::Command* model = all.find_original(row.name);
    if (model == nullptr) model = all.find_original(container);
    if (model == nullptr) continue;
    command::CommandSpec& spec = specs_[to_upper(container)].emplace_back(*model->spec);
    spec.name = names_.emplace_back(to_upper(row.name.substr(container.empty() ? 0 : bar + 1)));
    spec.arity = static_cast<int16_t>(row.arity);
    spec.subcommands = {};
  }
  std::vector<command::CommandSpec>& top = specs_[""];
  for (command::CommandSpec& spec : top) spec.subcommands = specs_[std::string(spec.name)];
  return top;
}

}  // namespace quoris::server
