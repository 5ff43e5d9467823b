#include "config/carried_users.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "access/user_lines.h"
#include "base/planted.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "config/command_table.h"
#include "config/map_users.h"
#include "config/stored_users.h"
#include "server/runtime/source_setting.h"
#include "view/barrier.h"
#include "view/map_changes.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

// The line comes from another site, which may run a newer release.
Result<access::User, std::string> user_of_carried_line(std::string_view line) {
  return access::user_of_line(line, {.commands = command_table(), .skips_unknown = true});
}

// Changed users go before new ones, so that a revoked password is not what is left out.
void drop_excess(const StandbyUsers& standby, CarriedEdit& change) {
  std::vector<std::string> wanted = std::exchange(change.edit.lines, {});
  std::stable_partition(wanted.begin(), wanted.end(), [&standby](const std::string& line) {
    return access::find_user_line(standby.lines, access::name_in_user_line(line)) != nullptr;
  });
  std::vector<std::string> lines =
      access::after_edit({standby.lines.begin(), standby.lines.end()}, change.edit);
  for (std::string& line : wanted) {
    std::vector<std::string> more = access::after_edit(lines, {.lines = {line}});
    if (!MapUsers::can_hold(more)) {
      ++change.left_out;
      continue;
    }
    lines = std::move(more);
    change.edit.lines.push_back(std::move(line));
  }
}

}  // namespace

CarriedEdit edit_for_source(const StandbyUsers& standby, const resp::SourceUsers& source) {
  const auto is_kept = [&standby](std::string_view name) {
    return name == access::User::kDefaultName || name == standby.link_user;
  };
  const auto is_at_source = [&source](std::string_view name) {
    return std::ranges::find(source.names, name) != source.names.end();
  };
  CarriedEdit change;
  for (const std::string& line : standby.lines) {
    const std::string_view name = access::name_in_user_line(line);
    const bool was_at_source =
        access::has_tag(standby.carried, name) ||
        (access::has_tag(source.carried, name) &&
         !QUORIS_PLANTED("users: a former source keeps those that its successor has deleted"));
    if (was_at_source && !is_at_source(name) && !is_kept(name))
      change.edit.removed.emplace_back(name);
  }
  for (const std::string& sent : source.lines) {
    const auto user = user_of_carried_line(sent);
    change.left_out += user ? 0 : 1;
    if (!user || is_kept(user->name())) continue;
    std::string line = access::line_of(*user);
    const std::string* const present = access::find_user_line(standby.lines, user->name());
    if (present == nullptr || *present != line) change.edit.lines.push_back(std::move(line));
  }
  if (standby.is_cluster) drop_excess(standby, change);
  for (const std::string& name : source.names) {
    const bool is_here = access::find_user_line(standby.lines, name) != nullptr ||
                         access::find_user_line(change.edit.lines, name) != nullptr;
    if (is_here && !is_kept(name)) change.carried += access::tag_of(name);
  }
  return change;
}

void CarriedUsers::take(resp::SourceUsers users) {
  if (users.lines.empty() && !std::exchange(has_told_of_names_, true)) {
    node_.runtime.log().write(LogLevel::notice,
                              "only deletions of users come from the source. To get all changes, "
                              "allow the link's user ACL LIST there");
  }
  wanted_ = std::move(users);
  generation_ = node_.runtime.upstream().generation();
  has_failed_ = false;
  apply();
}

void CarriedUsers::tick() {
  const Upstream& upstream = node_.runtime.upstream();
  if (!upstream.is_active() || upstream.generation() != generation_) wanted_.reset();
  apply();
}

void CarriedUsers::apply() {
  // Permissions must not change under a running command or script.
  if (!wanted_ || is_changing_map_ || node_.exec.scripts().is_running()) return;
  const Rights& rights = node_.exec.rights();
  const member::Member* const cluster = node_.runtime.cluster();
  const bool is_in_map = cluster != nullptr && cluster->map().has(topology::kUsersSetting);
  std::vector<std::string> lines;
  if (is_in_map) {
    lines = user_lines_in(cluster->map());
  } else {
    for (const std::vector<std::string>& words : rights.config_lines()) {
      lines.push_back(access::line_of(*rights.find(words.front())));
    }
  }
  const std::string_view carried =
      cluster == nullptr ? std::string_view(rights.carried())
                         : cluster->map().get(topology::kCarriedUsersSetting).value_or("");
  CarriedEdit change = edit_for_source({.lines = lines,
                                        .carried = carried,
                                        .link_user = node_.runtime.values().masteruser,
                                        .is_cluster = cluster != nullptr},
                                       *wanted_);
  if (change.left_out > 0 && !has_failed_) {
    node_.runtime.log().write(LogLevel::warning,
                              "{} of the source can't be applied here. Run the source's release, "
                              "and keep the users within a cluster's limits",
                              counted(change.left_out, "user"));
  }
  if (change.edit.empty() && change.carried == carried) return wanted_.reset();
  if (cluster == nullptr) return apply_here(change);
  // The first change moves this node's users into the map.
  if (!is_in_map && !change.edit.empty()) change.edit.lines = after_edit(lines, change.edit);
  apply_to_map(change);
}

void CarriedUsers::apply_here(const CarriedEdit& change) {
  Rights& rights = node_.exec.rights();
  for (const std::string& name : change.edit.removed) rights.remove(name, nullptr);
  for (const std::string& line : change.edit.lines) {
    rights.put(user_of_carried_line(line).value(), nullptr);
  }
  rights.set_carried(change.carried);
  wanted_.reset();
  // StoredUsers tries again, and so does the link after a restart.
  static_cast<void>(stored_->store());
}

void CarriedUsers::apply_to_map(const CarriedEdit& change) {
  std::vector<topology::SetSetting> settings =
      settings_for(node_.runtime.cluster()->map(), change.edit);
  // At each step, the record covers all users that came from the source.
  settings.insert(settings.begin() + std::ssize(change.edit.removed),
                  set_key(topology::kCarriedUsersSetting, change.carried));
  std::vector<ChangeStep> steps;
  steps.reserve(settings.size());
  for (topology::SetSetting& setting : settings) {
    // A deposed link must not undo its successor's changes. A promotion lets them finish.
    steps.emplace_back([set = std::move(setting), generation = generation_](
                           const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
      const std::optional<SourceSetting> source = source_in(map);
      if (source && source->generation != generation) return std::nullopt;
      return topology::GuardedSetting{.name = set.name,
                                      .value = set.value,
                                      .guard = std::string(topology::kSourceSetting),
                                      .seen = map.copy_setting(topology::kSourceSetting)};
    });
  }
  is_changing_map_ = true;
  const auto await_nodes = [&node = node_](const ChangeDone& done) {
    await_barrier(node, {.timeout_ns = kNsPerSecond / 2,
                         .done = [done](const std::string& /*problem*/) { done({}); }});
  };
  resp::SourceUsers users = std::exchange(wanted_, std::nullopt).value_or(resp::SourceUsers());
  map_change_ = start_map_change(
      node_, std::move(steps), await_nodes,
      [this, users = std::move(users)](const std::string& error) { on_map_changed(error, users); });
}

void CarriedUsers::on_map_changed(const std::string& error, resp::SourceUsers users) {
  is_changing_map_ = false;
  if (error.empty() || wanted_) return;
  wanted_ = std::move(users);
  if (std::exchange(has_failed_, true)) return;
  node_.runtime.log().write(LogLevel::warning, "cannot apply the source's users, retrying: {}",
                            error);
}

}  // namespace quoris::server
