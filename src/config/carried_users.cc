#include "config/carried_users.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "access/user_lines.h"
#include "base/conditions/table.h"
#include "base/join_strings.h"
#include "base/planted.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "config/command_table.h"
#include "config/declared/declaration.h"
#include "config/declared/overrides.h"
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

// Returns an empty string for a user without passwords.
std::string tag_of_passwords(const access::User& user) {
  std::vector<std::string> hashes = user.password_hashes();
  std::ranges::sort(hashes);
  return hashes.empty() ? "" : access::tag_of(join_strings(hashes, " "));
}

bool admits_more_than(const access::User& user, const access::User& other) {
  if (!user.is_enabled() || other.needs_no_login()) return false;
  return user.needs_no_password() ||
         std::ranges::any_of(user.password_hashes(), [&other](const std::string& hash) {
           return !other.is_enabled() || !std::ranges::contains(other.password_hashes(), hash);
         });
}

// Returns a clause if the standby's default user may accept a login that the source has revoked.
std::string follow_default_password(const StandbyUsers& standby, const resp::SourceUsers& source,
                                    CarriedEdit& change) {
  change.shared_password = standby.revocations.shared_password;
  const std::string* const sent = access::find_user_line(source.lines, access::User::kDefaultName);
  if (sent == nullptr)
    return "changed passwords don't arrive, because the link may not run ACL LIST";
  auto own = user_of_carried_line(standby.default_line);
  const auto theirs = user_of_carried_line(*sent);
  if (!own || !theirs) return {};
  const std::string before = tag_of_passwords(*own);
  const std::string wanted = tag_of_passwords(*theirs);
  // The source's record is from the time when it was this site's standby.
  const bool were_same =
      !before.empty() && (before == standby.revocations.shared_password ||
                          (source.revocations && before == source.revocations->shared_password));
  // A source that drops its password does not open the standby.
  if (were_same && !wanted.empty() && wanted != before &&
      !QUORIS_PLANTED("users: a standby keeps a revoked default password")) {
    const access::RuleContext context{.commands = command_table()};
    static_cast<void>(own->apply("resetpass", context));
    for (const std::string& hash : theirs->password_hashes()) {
      static_cast<void>(own->apply('#' + hash, context));
    }
    change.edit.lines.push_back(access::line_of(*own));
  }
  const std::string after = tag_of_passwords(*own);
  change.shared_password = after == wanted || (were_same && wanted.empty()) ? after : "";
  return admits_more_than(*own, *theirs)
             ? "the default user accepts a login that the source refuses"
             : "";
}

bool is_kept_at(const StandbyUsers& standby, std::string_view name) {
  return name == access::User::kDefaultName || name == standby.link_user;
}

void take_deletions(const StandbyUsers& standby, const resp::SourceUsers& source,
                    CarriedEdit& change) {
  if (source.revocations) change.deletions = source.revocations->deletions;
  std::erase_if(change.deletions, [&standby](const resp::UserDeletion& deletion) {
    return is_kept_at(standby, deletion.name);
  });
  for (const std::string& line : standby.lines) {
    const std::string_view name = access::name_in_user_line(line);
    if (is_kept_at(standby, name) || std::ranges::contains(source.names, name)) continue;
    const bool was_at_source =
        access::has_tag(standby.carried, name) ||
        (access::has_tag(source.carried, name) &&
         !QUORIS_PLANTED("users: a former source keeps those that its successor has deleted"));
    const bool has_missed_deletion = deletion_count(change.deletions, name) >
                                         deletion_count(standby.revocations.deletions, name) &&
                                     !QUORIS_PLANTED("users: a rebuilt site keeps a deleted one");
    if (!was_at_source && !has_missed_deletion) continue;
    change.edit.removed.emplace_back(name);
    // The count is the source's to raise, so that it can create the user again.
    change.deletions.push_back({.name = std::string(name), .count = 0});
  }
}

// True if the user was deleted at the standby, and the source has not created it since.
bool stays_deleted(const StandbyUsers& standby, const resp::SourceUsers& source,
                   std::string_view name) {
  return source.revocations && access::find_user_line(standby.lines, name) == nullptr &&
         deletion_count(standby.revocations.deletions, name) >
             deletion_count(source.revocations->deletions, name) &&
         !QUORIS_PLANTED("users: a source that has missed a deletion undoes it");
}

}  // namespace

CarriedEdit edit_for_source(const StandbyUsers& standby, const resp::SourceUsers& source) {
  CarriedEdit change;
  take_deletions(standby, source, change);
  change.difference = follow_default_password(standby, source, change);
  std::vector<std::string> refused;
  for (const std::string& sent : source.lines) {
    const auto user = user_of_carried_line(sent);
    change.left_out += user ? 0 : 1;
    if (!user || is_kept_at(standby, user->name())) continue;
    std::string line = access::line_of(*user);
    const std::string* const present = access::find_user_line(standby.lines, user->name());
    if (stays_deleted(standby, source, user->name())) {
      refused.push_back(quote_for_display(user->name()));
    } else if (present == nullptr || *present != line) {
      change.edit.lines.push_back(std::move(line));
    }
  }
  if (!refused.empty()) {
    change.difference +=
        fmt::format("{}the source has users that were deleted here: {}",
                    change.difference.empty() ? "" : "; ", join_strings(refused, ", "));
  }
  if (standby.is_cluster) drop_excess(standby, change);
  for (const std::string& name : source.names) {
    const bool is_here = access::find_user_line(standby.lines, name) != nullptr ||
                         access::find_user_line(change.edit.lines, name) != nullptr;
    if (is_here && !is_kept_at(standby, name)) change.carried += access::tag_of(name);
  }
  return change;
}

void CarriedUsers::take(resp::SourceUsers users) {
  source_ = std::move(users);
  is_due_ = true;
  generation_ = node_.runtime.upstream().generation();
  has_failed_ = false;
  apply();
}

void CarriedUsers::tick() {
  const Upstream& upstream = node_.runtime.upstream();
  if (source_ && (!upstream.is_active() || upstream.generation() != generation_)) {
    source_.reset();
    is_due_ = false;
    node_.runtime.conditions().clear(Condition::standby_users_differ);
  }
  apply();
}

std::vector<std::string> CarriedUsers::own_lines() const {
  const member::Member* const cluster = node_.runtime.cluster();
  if (cluster != nullptr && cluster->map().has(topology::kUsersSetting))
    return user_lines_in(cluster->map());
  const Rights& rights = node_.exec.rights();
  std::vector<std::string> lines;
  for (const std::vector<std::string>& words : rights.config_lines()) {
    lines.push_back(access::line_of(*rights.find(words.front())));
  }
  return lines;
}

CarriedEdit CarriedUsers::compare(const resp::SourceUsers& source) {
  const Rights& rights = node_.exec.rights();
  const std::vector<std::string> lines = own_lines();
  const std::string* const stored = access::find_user_line(lines, access::User::kDefaultName);
  const std::string default_line =
      stored != nullptr ? *stored : access::line_of(*rights.find(access::User::kDefaultName));
  const std::string carried = rights.carried();
  compared_ = rights.version();
  return edit_for_source({.lines = lines,
                          .carried = carried,
                          .link_user = node_.runtime.values().masteruser,
                          .is_cluster = node_.runtime.cluster() != nullptr,
                          .default_line = default_line,
                          .revocations = rights.revocations()},
                         source);
}

void CarriedUsers::apply() {
  // Permissions must not change under a running command or script.
  if (!source_ || is_changing_map_ || node_.exec.scripts().is_running()) return;
  const Rights& rights = node_.exec.rights();
  if (!is_due_ && compared_ == rights.version()) return;
  if (node_.runtime.cluster() != nullptr) node_.owner.apply_changed_map();
  CarriedEdit change = compare(*source_);
  node_.runtime.conditions().set(Condition::standby_users_differ, change.difference);
  if (!std::exchange(is_due_, false)) {
    // A command here may have changed a user, which holds until the source sends its users again.
    // Only the default user's password is followed up.
    std::erase_if(change.edit.lines, [](const std::string& line) {
      return access::name_in_user_line(line) != access::User::kDefaultName;
    });
    change = {.edit = {.lines = change.edit.lines},
              .carried = rights.carried(),
              .shared_password = change.shared_password};
  }
  if (change.left_out > 0 && !has_failed_) {
    node_.runtime.log().write(LogLevel::warning,
                              "{} of the source can't be applied here. Run the source's release, "
                              "and keep the users within a cluster's limits",
                              counted(change.left_out, "user"));
  }
  const resp::Revocations own = rights.revocations();
  if (change.edit.empty() && change.carried == rights.carried() &&
      change.shared_password == own.shared_password &&
      merge_deletions(own.deletions, change.deletions, {}) == own.deletions) {
    return;
  }
  if (node_.runtime.cluster() == nullptr) return apply_here(change);
  apply_to_map(change);
}

void CarriedUsers::apply_here(const CarriedEdit& change) {
  Rights& rights = node_.exec.rights();
  for (const std::string& name : change.edit.removed) rights.remove(name, nullptr);
  for (const std::string& line : change.edit.lines) {
    rights.put(user_of_carried_line(line).value(), nullptr);
  }
  rights.set_records(change.carried,
                     {.deletions = merge_deletions(rights.revocations().deletions, change.deletions,
                                                   stored_->configured_names()),
                      .shared_password = change.shared_password});
  // StoredUsers tries again, and so does the link after a restart.
  static_cast<void>(stored_->store());
}

void CarriedUsers::apply_to_map(const CarriedEdit& change) {
  const topology::ClusterMap& present = node_.runtime.cluster()->map();
  access::UserEdit edit = change.edit;
  // The first change moves this node's users into the map.
  if (!present.has(topology::kUsersSetting) && !edit.empty()) {
    edit.lines = after_edit(own_lines(), change.edit);
  }
  std::vector<topology::SetSetting> settings = settings_for(present, edit);
  // At each step, the record covers all users that came from the source.
  settings.insert(settings.begin() + std::ssize(edit.removed),
                  set_key(topology::kCarriedUsersSetting, change.carried));
  if (present.get(topology::kSharedPasswordSetting).value_or("") != change.shared_password)
    settings.push_back(set_key(topology::kSharedPasswordSetting, change.shared_password));
  std::vector<ChangeStep> steps;
  if (access::find_user_line(change.edit.lines, access::User::kDefaultName) != nullptr) {
    steps.emplace_back([](const topology::ClusterMap& map) {
      return record_override(map, std::array{std::string(kPasswordSetting)});
    });
  }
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
  // The counts come last: a user that still exists with the source's count seems to be a new one.
  steps.emplace_back([added = change.deletions, generation = generation_](
                         const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
    const std::optional<SourceSetting> source = source_in(map);
    if (source && source->generation != generation) return std::nullopt;
    const std::string_view configured = map.get(topology::kConfiguredUsersSetting).value_or("");
    return store_deletions(map, merge_deletions(deletions_in(map), added, configured));
  });
  is_changing_map_ = true;
  const auto await_nodes = [&node = node_](const ChangeDone& done) {
    await_barrier(node, {.settings = {std::string(topology::kUsersSetting)},
                         .timeout_ns = kNsPerSecond / 2,
                         .done = [done](const std::string& /*problem*/) { done({}); }});
  };
  map_change_ = start_map_change(node_, std::move(steps), await_nodes,
                                 [this](const std::string& error) { on_map_changed(error); });
}

void CarriedUsers::on_map_changed(const std::string& error) {
  is_changing_map_ = false;
  if (error.empty() || is_due_ || !source_) return;
  is_due_ = true;
  if (std::exchange(has_failed_, true)) return;
  node_.runtime.log().write(LogLevel::warning, "cannot apply the source's users, retrying: {}",
                            error);
}

}  // namespace quoris::server
