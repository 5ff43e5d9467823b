#include "config/cluster_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/planted.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "config/declared/overrides.h"
#include "config/map_config.h"
#include "config/map_settings.h"
#include "config/map_users.h"
#include "server/exec/node_context.h"
#include "server/settings/client_port.h"
#include "view/barrier.h"
#include "view/map_changes.h"
#include "view/members.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

// The index of the first name or pattern, after CLUSTER CONFIG and the action.
constexpr size_t kFirstConfigArgument = 3;

constexpr auto kPerNodeSettings =
    std::to_array<std::string_view>({"bind", "port", "http-port", "rack", "weight"});

constexpr std::string_view kConfigTooLarge =
    "ERR nothing was changed: the settings of CLUSTER CONFIG are limited to 4 KiB in total";
static_assert(topology::kSettingValueMax == 4096);

// Returns why the setting can't be set for all nodes, or an empty string if it can.
std::string_view why_not_cluster_wide(const SettingRow& row) {
  if (row.has(sensitive)) {
    return "the cluster map stores no secrets: use CONFIG SET";
  }
  if (row.has(all_nodes)) return {};
  if (row.group == SettingGroup::encryption ||
      std::ranges::find(kPerNodeSettings, row.name) != kPerNodeSettings.end()) {
    return "it is specific to a node: use CONFIG SET on that node";
  }
  if (row.is_fixed() && !row.has(in_map)) return "can't set immutable config";
  return {};
}

// Writes an error and returns false unless the client may also run CONFIG with this subcommand.
// Otherwise CLUSTER CONFIG would undo an ACL rule or a rename-command that protects CONFIG.
bool may_use_config(ContextOf<NodeView> context, std::string_view subcommand) {
  const command::CommandTable& commands = context.node().runtime.commands();
  if (commands.find("CONFIG") != commands.find_original("CONFIG")) {
    context.reply().error("ERR CLUSTER CONFIG is disabled, because CONFIG is renamed or disabled");
    return false;
  }
  std::vector<std::string_view> words(context.arguments().begin() + 1, context.arguments().end());
  words[1] = subcommand;
  words.emplace_back();  // UNSET with one name would not fit the arity of CONFIG SET
  const command::Command& config = *commands.find_original_request(words);
  const std::string refusal =
      context.node().exec.rights().refusal(context.session(), Rights::Way::direct, config, words);
  if (!refusal.empty()) context.reply().error(refusal);
  return refusal.empty();
}

void await_settings(NodeView& node, std::vector<std::string> names, const ChangeDone& done) {
  await_barrier(node, {.settings = std::move(names), .done = [done](const std::string& problem) {
                         done(problem.empty() ? "" : "ERR the change is committed, but " + problem);
                       }});
}

// Returns the step that removes the entries of `names` from the map and adds `added`.
ChangeStep replace_entries_step(const std::vector<std::string>& names,
                                std::vector<ConfigEntry> added,
                                const std::shared_ptr<bool>& is_too_large) {
  return [names, added = std::move(added),
          is_too_large](const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
    std::vector<ConfigEntry> entries = config_entries(map);
    std::erase_if(entries, [&names](const ConfigEntry& entry) {
      return std::ranges::find(names, entry.name) != names.end();
    });
    for (const ConfigEntry& entry : added) entries.emplace_back(entry).version = map.version;
    topology::ReplaceSetting change = replace_key(map, kClusterConfigSetting, entries);
    *is_too_large = change.value->size() > topology::kSettingValueMax;
    if (*is_too_large) return std::nullopt;
    return change;
  };
}

// Proposes the step for a client that can't wait, again if a concurrent change has made it stale.
void propose_unattended(NodeView& node, const ChangeStep& step, int tries_left) {
  const std::optional<topology::MapChange> change = step(node.runtime.cluster()->map());
  if (!change) return;
  node.runtime.cluster()->propose(
      *change, [&node, step, tries_left](const member::ProposalResult& result) {
        if (result.kind == member::ProposalResult::Kind::applied) return;
        if (tries_left > 0) return propose_unattended(node, step, tries_left - 1);
        node.runtime.log().write(LogLevel::warning,
                                 "CONFIG SET has changed only this node, because the cluster-wide "
                                 "update failed: {}. Repeat the command",
                                 result.message);
      });
}

// Returns true if these values were set at the map's `version` or later.
// Cluster clients send CONFIG SET to all nodes at once, whose changes would make each other stale.
bool has_entries(NodeView& node, std::span<const ConfigEntry> wanted, LogIndex version) {
  const std::vector<ConfigEntry> entries = config_entries(node.runtime.cluster()->map());
  return std::ranges::all_of(wanted, [&](const ConfigEntry& entry) {
    const auto found = std::ranges::find(entries, entry.name, &ConfigEntry::name);
    return found != entries.end() && found->value == entry.value && found->version >= version;
  });
}

// Replaces entries in one change, and replies. `on_committed` runs before the reply.
void replace_config_entries(ContextOf<NodeView> context, const std::vector<std::string>& names,
                            const std::vector<ConfigEntry>& added,
                            const std::function<void()>& on_committed = {}) {
  NodeView& node = context.node();
  const auto is_too_large = std::make_shared<bool>(false);  // shared by the step and its sequel
  const ChangeStep step = [&node, added, since = node.runtime.cluster()->map().version,
                           replace = replace_entries_step(names, added, is_too_large)](
                              const topology::ClusterMap& map) {
    return !added.empty() && has_entries(node, added, since) ? std::nullopt : replace(map);
  };
  const ChangeStep record = [names](const topology::ClusterMap& map) {
    return record_override(map, names);
  };
  if (!context.may_block()) {
    constexpr int kRetries = 4;
    propose_unattended(node, record, kRetries);
    propose_unattended(node, step, kRetries);
    return context.reply().ok();
  }
  change_map(context, {record, step}, {},
             [&node, names, is_too_large, on_committed](const ChangeDone& done) {
               if (*is_too_large || node.shared_data == nullptr) {
                 // The client can't be unblocked from within its own command.
                 const std::string error(*is_too_large ? kConfigTooLarge : "");
                 static_cast<void>(node.runtime.env().timers.schedule(0, [=] { done(error); }));
                 return;
               }
               await_settings(node, names, [done, on_committed](const std::string& error) {
                 if (on_committed) on_committed();
                 done(error);
               });
             });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): each std::function owns its closure

// Returns an entry for each of Quoris's settings among the changes, or the error to reply with.
Result<std::vector<ConfigEntry>> entries_for(NodeView& node,
                                             std::span<const Settings::Change> changes) {
  Settings trial = node.runtime.settings();
  const Status valid = trial.change(changes, [](const SettingRow& /*row*/) { return ok(); });
  if (!valid) return valid.error();
  if (!trial.values().key_groups.empty() && serves_slots(trial.values()) &&
      !serves_slots(node.runtime.values())) {
    return config_set_failed("cluster-client-mode", kGroupsExcludeSlots);
  }
  std::vector<ConfigEntry> entries;
  for (const Settings::Change& change : changes) {
    // A setting of Redis that has no effect here is accepted, but not worth a place in the map.
    const SettingRow* const row = find_setting(change.name);
    if (row == nullptr) continue;
    entries.push_back(
        {.name = std::string(row->name), .value = format_setting(*row, trial.values())});
  }
  return entries;
}

std::vector<std::string> names_of(std::span<const ConfigEntry> entries) {
  std::vector<std::string> names;
  names.reserve(entries.size());
  for (const ConfigEntry& entry : entries) names.push_back(entry.name);
  return names;
}

void set_cluster_config(ContextOf<NodeView> context, bool is_local) {
  NodeView& node = context.node();
  const auto words = context.arguments().subspan(kFirstConfigArgument);
  if (words.size() % 2 != 0) return context.reply().error(command::errors::kSyntax);
  std::vector<Settings::Change> changes;
  for (size_t i = 0; i < words.size(); i += 2) {
    const Settings::Change& change =
        changes.emplace_back(Settings::Change{.name = words[i], .value = words[i + 1]});
    const SettingRow* const row = find_setting(change.name);
    if (row == nullptr) continue;
    std::string_view why = is_local ? "" : why_not_cluster_wide(*row);
    if (is_local && row->has(in_map)) why = "it is stored in the cluster map: use CONFIG SET";
    if (!why.empty()) return context.reply().error(config_set_failed(change.name, why).message);
    if (!row->has(in_map)) continue;
    return change_in_map(context, change, words.size() == 2,
                         [&node](const ChangeDone& done) { await_settings(node, {}, done); });
  }
  if (is_local) {
    if (change_own_settings(context, changes)) context.reply().ok();
    return;
  }
  const Result<std::vector<ConfigEntry>> entries = entries_for(node, changes);
  if (!entries) return context.reply().error(entries.error().message);
  replace_config_entries(context, names_of(*entries), *entries);
}

void warn_of_low_maxmemory(NodeView& node) {
  const uint64_t limit = node.runtime.values().maxmemory;
  const uint64_t used = node.storage.counted_memory();
  if (limit == 0 || used <= limit) return;
  node.runtime.log().write(
      LogLevel::warning,
      "maxmemory is now {} bytes, but {} are in use: depending on maxmemory-policy, keys are "
      "evicted or writes that need memory are refused. Raise maxmemory or delete keys",
      limit, used);
}

void unset_cluster_config(ContextOf<NodeView> context) {
  std::vector<std::string> names;
  for (const std::string_view name : context.arguments().subspan(kFirstConfigArgument)) {
    const SettingRow* const row = find_setting(name);
    if (row == nullptr) {
      return context.reply().error(config_set_failed(name, "there is no such setting").message);
    }
    if (row->has(in_map)) {
      return context.reply().error(
          config_set_failed(name, "it stays in the cluster map: set another value").message);
    }
    names.emplace_back(row->name);
  }
  replace_config_entries(context, names, {});
}

void get_cluster_config(ContextOf<NodeView> context) {
  const member::Member& cluster = *context.node().runtime.cluster();
  std::vector<ConfigEntry> entries = config_entries(cluster.map());
  for (const SettingRow& row : setting_rows()) {
    if (!row.has(in_map) || !why_not_cluster_wide(row).empty()) continue;
    if (auto value = value_in_map(cluster.map(), row, cluster.number())) {
      entries.push_back({.name = std::string(row.name), .value = std::move(*value)});
    }
  }
  const auto patterns = context.arguments().subspan(kFirstConfigArgument);
  std::erase_if(entries, [patterns](const ConfigEntry& entry) {
    return std::ranges::none_of(patterns, [&entry](std::string_view pattern) {
      const SettingRow* const named = find_setting(pattern);
      return glob_match(named != nullptr ? named->name : pattern, entry.name, true);
    });
  });
  std::ranges::sort(entries, {}, &ConfigEntry::name);
  context.reply().map(entries.size());
  for (const ConfigEntry& entry : entries) {
    context.reply().bulk(entry.name);
    context.reply().bulk(entry.value);
  }
}

void reply_config_help(ContextOf<NodeView> context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "GET <pattern> [<pattern> ...]",
      "    Lists the matching settings that are set for all nodes.",
      "SET <name> <value> [<name> <value> ...]",
      "    Changes settings on all nodes, present and future.",
      "LOCAL <name> <value> [<name> <value> ...]",
      "    Changes settings on this node only, until it restarts.",
      "UNSET <name> [<name> ...]",
      "    Returns settings to each node's own value.",
  });
  command::reply_help(context.reply(), "CLUSTER CONFIG", kLines);
}

}  // namespace

// A person who wonders later where the data went finds the reason in the log.
void log_setting_change(NodeView& node, std::string_view client, const SettingRow& row) {
  if (row.has(protects)) {
    const std::string value = format_setting(row, node.runtime.values());
    node.runtime.log().write(
        LogLevel::warning, "CONFIG SET by client {}: {} is now {}", client, row.name,
        row.has(sensitive) ? (value.empty() ? "empty" : "a new value (not logged)")
                           : shown_word(value));
  }
  if (row.name == "maxmemory") warn_of_low_maxmemory(node);
}

bool change_own_settings(ContextOf<NodeView> context, std::span<const Settings::Change> changes) {
  NodeView& node = context.node();
  std::vector<const SettingRow*> changed;
  const Status status = node.runtime.settings().change(changes, [&](const SettingRow& row) {
    changed.push_back(&row);
    if (row.name == "requirepass" && has_default_user_in_map(node)) {
      return Status(Error{Errc::invalid_argument,
                          "the default user is stored in the cluster map: use CONFIG SET"});
    }
    return apply_on_edge(node, row);
  });
  if (!status) {
    context.reply().error(status.error().message);
    return false;
  }
  node.owner.settings_changed();
  const std::string client = context.session().stream().peer_address();
  for (const SettingRow* row : changed) log_setting_change(node, client, *row);
  return true;
}

void change_member_settings(ContextOf<NodeView> context,
                            std::span<const Settings::Change> changes) {
  NodeView& node = context.node();
  Result<std::vector<ConfigEntry>> entries = entries_for(node, changes);
  if (!entries) return context.reply().error(entries.error().message);
  std::vector<Settings::Change> own;
  std::vector<const SettingRow*> changed;
  std::vector<ConfigEntry> shared;
  auto next = entries->begin();
  for (const Settings::Change& change : changes) {
    const SettingRow* const row = find_setting(change.name);
    const ConfigEntry* const entry = row == nullptr ? nullptr : &*next++;
    const bool is_shared = entry != nullptr && row->has(all_nodes) && can_be_cluster_wide(*row) &&
                           !QUORIS_PLANTED("config: CONFIG SET changes one node");
    if (!is_shared || !context.may_block()) own.push_back(change);
    if (!is_shared) continue;
    shared.push_back(*entry);
    if (entry->value != format_setting(*row, node.runtime.values())) changed.push_back(row);
  }
  if (!own.empty() && !change_own_settings(context, own)) return;
  if (shared.empty()) return context.reply().ok();
  replace_config_entries(context, names_of(shared), shared,
                         [&node, changed, client = context.session().stream().peer_address()] {
                           for (const SettingRow* row : changed)
                             log_setting_change(node, client, *row);
                         });
}

void redact_secrets(ContextOf<NodeView> context, size_t first) {
  const bool in_pairs = (context.count() - first) % 2 == 0;
  for (size_t index = first; index < context.count(); ++index) {
    const SettingRow* row = find_setting(context.argument(index));
    const bool in_place_of_name = in_pairs && (index - first) % 2 == 0;
    const bool is_secret = row == nullptr ? in_place_of_name : row->has(sensitive);
    if (!is_secret) continue;
    if (!in_pairs) return context.redact_from(index + 1);
    context.redact(index + 1);
  }
}

bool can_be_cluster_wide(const SettingRow& row) { return why_not_cluster_wide(row).empty(); }

void handle_cluster_config(ContextOf<NodeView> context) {
  const std::string_view action = context.argument(2);
  const bool is_get = command::is(action, "GET");
  const bool is_unset = command::is(action, "UNSET");
  if (!is_get && !is_unset) redact_secrets(context, kFirstConfigArgument);
  if (as_member(context) == nullptr) return;
  if (context.count() == kFirstConfigArgument) {
    if (command::is(action, "HELP")) return reply_config_help(context);
    return context.reply().error(command::errors::wrong_arity("cluster|config"));
  }
  const bool is_local = command::is(action, "LOCAL");
  if (!is_get && !is_unset && !is_local && !command::is(action, "SET")) {
    return context.reply().error(command::errors::bad_subcommand_call("CONFIG", "CLUSTER"));
  }
  if (!may_use_config(context, is_get ? "GET" : "SET")) return;
  if (is_get) return get_cluster_config(context);
  if (!is_local && !may_query_members(context)) return;
  if (is_unset) return unset_cluster_config(context);
  set_cluster_config(context, is_local);
}

}  // namespace quoris::server
