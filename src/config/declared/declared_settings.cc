#include "config/declared/declared_settings.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "access/password.h"
#include "base/conditions/table.h"
#include "base/join_strings.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "config/declared/declaration.h"
#include "config/map_users.h"
#include "config/start_users.h"
#include "server/settings/client_port.h"
#include "view/node_view.h"

namespace quoris::server {

DeclaredSettings::DeclaredSettings(NodeView& node, member::Member& cluster)
    : runtime_(node.runtime),
      cluster_(cluster),
      declaration_(full_declaration(node.runtime.settings())),
      announced_(declaration_to_announce(node.runtime.settings())),
      users_(user_configuration(node.runtime.values())),
      password_(node.runtime.values().requirepass) {}

void DeclaredSettings::refresh() {
  const topology::ClusterMap& map = cluster_.map();
  if (map.version == compared_) return;
  const topology::Member* const self = map.find(cluster_.number());
  // A map from before this start may have outdated values.
  if (self == nullptr || self->boot != cluster_.boot()) return;
  compared_ = map.version;
  std::vector<SettingDifference> found = find_differences(map, *self, declaration_, users_);
  std::vector<std::string_view> pending;
  std::vector<std::string_view> overridden;
  for (const SettingDifference& difference : found) {
    (difference.is_pending ? pending : overridden).emplace_back(difference.text);
    if (std::ranges::count(differences_, difference) > 0) continue;
    const ConditionRow& row = condition_row(difference.is_pending ? Condition::setting_pending
                                                                  : Condition::setting_overridden);
    runtime_.log().write(LogLevel::warning, "{}: {}. {}", row.name, difference.text, row.remedy);
  }
  runtime_.conditions().set(Condition::setting_pending, join_strings(pending, "; "));
  runtime_.conditions().set(Condition::setting_overridden, join_strings(overridden, "; "));
  differences_ = std::move(found);
  runtime_.conditions().set(Condition::setting_undeclared, describe_undeclared_values(map));
  if (differing_passwords_.empty())
    passwords_differ_since_ns_ = runtime_.env().clock.monotonic_ns();
  differing_passwords_ = describe_differing_passwords(map);
}

void DeclaredSettings::report_passwords() {
  constexpr uint64_t kRotationNs = uint64_t{600} * kNsPerSecond;  // enough for a rolling restart
  const bool is_overdue =
      runtime_.env().clock.monotonic_ns() >= passwords_differ_since_ns_ + kRotationNs;
  runtime_.conditions().set(Condition::password_changing, is_overdue ? "" : differing_passwords_);
  runtime_.conditions().set(Condition::passwords_differ, is_overdue ? differing_passwords_ : "");
}

void DeclaredSettings::announce_changed_password() {
  if (runtime_.values().requirepass == password_) return;
  password_ = runtime_.values().requirepass;
  topology::Declaration declaration = announced_;
  // The map's default user is the same on all nodes, whatever their settings are.
  if (!default_user_in(cluster_.map())) {
    declaration.push_back({.name = std::string(kChangedPassword),
                           .value = password_.empty() ? "" : access::hash_password(password_)});
  }
  cluster_.set_declaration(declaration);
}

void DeclaredSettings::tick() {
  refresh();
  announce_changed_password();
  report_passwords();
  const bool has_clash = serves_slots(runtime_.values()) && !runtime_.values().key_groups.empty();
  runtime_.conditions().set(Condition::slots_with_key_groups,
                            std::string(has_clash ? kGroupsExcludeSlots : ""));
  const topology::ClusterMap& map = cluster_.map();
  if (map.version == decided_ || map.version != compared_ || !adoption_.changes.empty()) return;
  if (cluster_.leader() != cluster_.number() || runtime_.is_stopping()) return;
  Adoption due = next_adoption(map, users_);
  if (due.changes.empty()) {
    decided_ = map.version;
  } else if (cluster_.has_lease() && runtime_.env().clock.monotonic_ns() >= retry_due_ns_) {
    adoption_ = std::move(due);
    propose(0);
  }
}

void DeclaredSettings::propose(size_t step) {
  cluster_.propose(adoption_.changes[step], [this, step](const member::ProposalResult& result) {
    if (result.kind != member::ProposalResult::Kind::applied) {
      retry_due_ns_ = runtime_.env().clock.monotonic_ns() + kNsPerSecond;
    } else if (step + 1 < adoption_.changes.size()) {
      return propose(step + 1);
    } else if (!adoption_.setting.empty()) {
      runtime_.log().write(LogLevel::notice, "cluster: adopted the configured {}",
                           adoption_.setting);
    }
    adoption_ = {};
  });
}

}  // namespace quoris::server
