#include "sim/scenarios/standby/site_checkers.h"

#include <fmt/format.h>

namespace quoris::sim {

namespace {

// The hook is global, so each process installs its own site's watcher whenever it runs.
void bind_watcher(World& site, data::Watcher* watcher) {
  for (size_t i = 0; i < site.nodes(); ++i) {
    Machine& machine = site.machine(i);
    machine.set_entry_hook([&machine, watcher] {
      data::Watcher::installed = machine.is_hidden() ? nullptr : watcher;
    });
  }
}

}  // namespace

SiteCheckers::SiteCheckers(const Scenario::Context& context, World& site)
    : site_(site),
      is_first_(&site == &context.world),
      losses_(site, {.policy = context.options.appendfsync}) {
  bind_watcher(context.world, first_watcher_);
  bind_watcher(site, data::Watcher::installed);
  for (Checker* checker : all_) site.add_observer(*checker);
  // Only the first site's observers see the network.
  if (!is_first_) context.world.add_observer(*this);
}

void SiteCheckers::add(Checker& checker) {
  all_.push_back(&checker);
  site_.add_observer(checker);
}

void SiteCheckers::on_delivered(HostId from, HostId to, std::string_view bytes) {
  for (Checker* checker : all_) checker->on_delivered(from, to, bytes);
}

std::vector<std::string> SiteCheckers::complaints() const {
  std::vector<std::string> texts;
  for (const Checker* checker : all_) {
    for (const std::string& text : checker->complaints()) {
      texts.push_back(fmt::format("{} at the {} site: {}", checker->name(),
                                  is_first_ ? "first" : "second", text));
    }
  }
  return texts;
}

}  // namespace quoris::sim
