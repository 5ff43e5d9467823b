#include "admin/commands/config_commands.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "access/user.h"
#include "admin/modules.h"
#include "command/errors.h"
#include "command/help.h"
#include "config/cluster_config.h"
#include "config/map_config.h"
#include "config/map_settings.h"
#include "config/map_users.h"
#include "server/exec/node_context.h"
#include "server/settings/client_port.h"
#include "server/settings/config_file.h"
#include "switchover/failover.h"
#include "switchover/foreign_sentinels.h"

namespace quoris::server {
namespace {

constexpr std::string_view kNoConfigFile = "ERR The server is running without a config file";

void warn_of_low_maxmemory(Modules& node) {
  const uint64_t limit = node.runtime.values().maxmemory;
  if (limit == 0) return;
  const uint64_t used = node.storage.counted_memory();
  if (used <= limit) return;
  node.runtime.log().write(
      LogLevel::warning,
      "maxmemory is now {} bytes, but {} are in use: depending on maxmemory-policy, keys are "
      "evicted or writes that need memory are refused. Raise maxmemory or delete keys",
      limit, used);
}

// A person who wonders later where the data went finds the reason in the log.
void log_change(NodeContext& context, const SettingRow& row) {
  if (!row.has(protects)) return;
  Modules& node = context.node();
  const std::string value = format_setting(row, node.runtime.values());
  node.runtime.log().write(LogLevel::warning, "CONFIG SET by client {}: {} is now {}",
                           context.session().stream().peer_address(), row.name,
                           row.has(sensitive)
                               ? (value.empty() ? "empty" : "a new value (not logged)")
                               : shown_word(value));
}

// Clients ask for it to detect a cluster. It is no setting here: it mirrors INFO's cluster_enabled.
void add_cluster_enabled(NodeContext& context, std::vector<Settings::NamedText>& found) {
  constexpr std::string_view kName = "cluster-enabled";
  const auto matches = [kName](std::string_view pattern) {
    return glob_match(pattern, kName, true);
  };
  if (std::ranges::none_of(context.arguments().subspan(2), matches)) return;
  std::erase_if(found, [kName](const Settings::NamedText& each) {
    return equals_ignoring_case(each.first, kName);
  });
  found.emplace_back(
      kName, context.node().runtime.reports_cluster_mode(context.session().port) ? "yes" : "no");
}

// Only a user who could replace a secret may read it. ACL rules cannot name single settings, so
// every backup or monitoring user could otherwise log in as the default user.
void hide_secrets(NodeContext& context, std::vector<Settings::NamedText>& found) {
  const access::User* const user = context.session().bound_by;
  if (user == nullptr) return;
  static constexpr auto kSet = std::to_array<std::string_view>({"CONFIG", "SET", "", ""});
  const command::Command& set = *context.node().runtime.commands().find_original_request(kSet);
  if (user->check(set, kSet).is_allowed()) return;
  std::erase_if(found, [](const Settings::NamedText& each) {
    const SettingRow* const row = find_setting(each.first);
    return row != nullptr && row->has(sensitive);
  });
}

}  // namespace

// The value of a setting that is a secret, or that is not known here: Redis's masterauth, a slip of
// the pen. Where names and values don't pair, all that follows the name: a secret with a space in
// it may have become two arguments.
void handle_config_get(NodeContext& context) {
  std::vector<Settings::NamedText> found =
      context.node().runtime.settings().get(context.arguments().subspan(2));
  add_cluster_enabled(context, found);
  hide_secrets(context, found);
  resp::ReplyWriter& reply = context.reply();
  reply.map(found.size());
  for (const auto& [name, text] : found) {
    reply.bulk(name);
    reply.bulk(text);
  }
}

void handle_config_set(NodeContext& context) {
  resp::ReplyWriter& reply = context.reply();
  redact_secrets(context, 2);
  if (context.count() % 2 != 0) {
    reply.error(command::errors::kSyntax);
    return;
  }
  std::vector<Settings::Change> changes;
  for (size_t i = 2; i < context.count(); i += 2) {
    changes.push_back({.name = context.argument(i), .value = context.argument(i + 1)});
  }
  change_settings(context, changes);
}

void change_settings(NodeContext& context, std::span<const Settings::Change> changes) {
  resp::ReplyWriter& reply = context.reply();
  if (set_in_map(context, changes)) return;
  Modules& node = context.node();
  const Settings::Change* const cluster_wide =
      find_cluster_wide_change(node, context.session().port, changes);
  if (cluster_wide != nullptr && changes.size() == 1 && context.may_block()) {
    return set_on_all_nodes(context, *cluster_wide);
  }
  const uint64_t maxmemory = node.runtime.values().maxmemory;
  std::vector<const SettingRow*> changed;
  const Status status = node.runtime.settings().change(changes, [&](const SettingRow& row) {
    changed.push_back(&row);
    if (row.name == "requirepass" && has_default_user_in_map(node)) {
      return Status(Error{
          Errc::invalid_argument,
          "the default user is stored in the cluster map: change it with ACL SETUSER default"});
    }
    return apply_on_edge(node, row);
  });
  if (!status) {
    reply.error(status.error().message);
    return;
  }
  for (const SettingRow* row : changed) log_change(context, *row);
  node.owner.settings_changed();
  if (node.runtime.values().maxmemory != maxmemory) warn_of_low_maxmemory(node);
  if (cluster_wide != nullptr) return set_on_all_nodes(context, *cluster_wide);
  reply.ok();
}

void handle_config_resetstat(NodeContext& context) {
  context.node().control.reset_stats();
  context.reply().ok();
}

void handle_config_rewrite(NodeContext& context) {
  if (answer_foreign_sentinel(context)) return;
  Modules& node = context.node();
  const std::string& path = node.runtime.settings().config_file();
  if (path.empty()) {
    context.reply().error(kNoConfigFile);
    return;
  }
  const auto failed = [&](const Error& error) {
    node.runtime.log().write(LogLevel::warning,
                             "CONFIG REWRITE failed: {}. The current settings were not saved; "
                             "check the config file's permissions and the disk",
                             error.message);
    context.reply().error("ERR Rewriting config file: " + error.message);
  };
  // A file that is gone is written anew, as Redis does.
  const Result<std::string> old_text = node.runtime.edge().read_file(path);
  if (!old_text && old_text.error().code != Errc::not_found) {
    failed(old_text.error());
    return;
  }
  SettingValues values = node.runtime.values();
  // A cluster's map has the users, and an ACL file is written by ACL SAVE.
  if (node.runtime.cluster() == nullptr && values.aclfile.empty()) {
    values.user_lines = node.exec.rights().config_lines();
  }
  const std::string text =
      rewrite_config(old_text ? *old_text : "", values, node.runtime.settings().rewrite_forms());
  if (const Status status = node.runtime.edge().replace_file(path, text); !status) {
    failed(status.error());
    return;
  }
  node.failover->note_config_rewrite();
  node.runtime.log().write(LogLevel::notice, "CONFIG REWRITE saved the current settings to {}",
                           path);
  context.reply().ok();
}

void handle_config_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "GET <pattern>",
      "    Return parameters matching the glob-like <pattern> and their values.",
      "SET <directive> <value>",
      "    Set the configuration <directive> to <value>.",
      "RESETSTAT",
      "    Reset statistics reported by the INFO command.",
      "REWRITE",
      "    Rewrite the configuration file.",
  });
  command::reply_help(context.reply(), "CONFIG", kLines);
}

}  // namespace quoris::server
