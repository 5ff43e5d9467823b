#include "sim/scenarios/standby/site_checkers.h"

#include <fmt/format.h>

namespace quoris::sim {

namespace {

// The hook is global, so each process installs its own site's watcher whenever it runs.
void bind_watcher(World& site, data::Watcher* watcher) {
  for (size_t i = 0; i < site.nodes(); ++i) {
    site.machine(i).set_entry_hook([watcher] { data::Watcher::installed = watcher; });
  }
}

}  // namespace

SiteCheckers::SiteCheckers(const Scenario::Context& context, World& site)
    : site_(site), losses_(site, {.policy = context.options.appendfsync}) {
  bind_watcher(context.world, first_watcher_);
  bind_watcher(site, data::Watcher::installed);
  for (Checker* checker : all_) site.add_observer(*checker);
  context.world.add_observer(*this);  // only the first site's observers see the network
}

void SiteCheckers::on_delivered(HostId from, HostId to, std::string_view bytes) {
  for (Checker* checker : all_) checker->on_delivered(from, to, bytes);
}

std::vector<std::string> SiteCheckers::complaints() const {
  std::vector<std::string> texts;
  for (const Checker* checker : all_) {
    for (const std::string& text : checker->complaints()) {
      texts.push_back(fmt::format("{} at the second site: {}", checker->name(), text));
    }
  }
  return texts;
}

}  // namespace quoris::sim
