#include "admin/commands/config_commands.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "access/password.h"
#include "access/user.h"
#include "admin/commands/acl_commands.h"
#include "admin/modules.h"
#include "cluster/member/member.h"
#include "command/errors.h"
#include "command/help.h"
#include "config/cluster_config.h"
#include "config/map_settings.h"
#include "config/map_users.h"
#include "config/map_watch.h"
#include "config/stored_users.h"
#include "server/exec/node_context.h"
#include "server/settings/client_port.h"
#include "server/settings/config_file.h"
#include "switchover/failover.h"
#include "switchover/foreign_sentinels.h"

namespace quoris::server {
namespace {

constexpr std::string_view kNoConfigFile = "ERR The server is running without a config file";
constexpr std::string_view kRevokedPassword =
    "ERR Rewriting config file: this node's requirepass has been revoked. Send it CONFIG SET "
    "requirepass with the current password first";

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

// A member changes the password in the cluster map's default user. Returns true if it replies.
bool set_password_in_map(NodeContext& context, std::span<const Settings::Change> changes) {
  Modules& node = context.node();
  const SettingRow& row = *find_setting("requirepass");
  const auto change = std::ranges::find(
      changes, &row, [](const Settings::Change& each) { return find_setting(each.name); });
  if (change == changes.end()) return false;
  const auto refuse = [&](std::string_view reason) {
    context.reply().error(config_set_failed(change->name, reason).message);
    return true;
  };
  // The value that this node has may have been replaced through another node.
  const bool is_same = change->value == node.runtime.values().requirepass;
  if (is_same && (changes.size() > 1 || !context.may_block())) return false;
  if (is_same && change->value.empty() && !has_default_user_in_map(node)) return false;
  if (changes.size() > 1) return refuse("it changes all nodes: set it in a separate command");
  if (!context.may_block()) return refuse("it changes all nodes, and can't be set inside MULTI");
  const Result<std::string> password = node.runtime.settings().parsed(*change);
  if (!password) {
    context.reply().error(password.error().message);
    return true;
  }
  const std::string rule = password->empty() ? "nopass" : '#' + access::hash_password(*password);
  node.map_watch->users.apply(
      context, access::User::kDefaultName, std::to_array<std::string_view>({"resetpass", rule}),
      [&node, &row, value = *password, client = context.session().stream().peer_address()] {
        const Settings::Change own{.name = row.name, .value = value};
        static_cast<void>(
            node.runtime.settings().change({&own, 1}, [](const SettingRow&) { return ok(); }));
        node.exec.rights().note_password_in_force();
        log_setting_change(node, client, row);
      });
  return true;
}

// A member knows only the hash of a password that was set through another node.
bool would_write_revoked_password(Modules& node) {
  const std::string& password = node.runtime.values().requirepass;
  const RewriteForms forms = node.runtime.settings().rewrite_forms();
  if (password.empty() || !has_default_user_in_map(node) ||
      forms.contains(find_setting("requirepass"))) {
    return false;
  }
  const access::User& user = *node.exec.rights().find(access::User::kDefaultName);
  return !user.needs_no_password() &&
         std::ranges::count(user.password_hashes(), access::hash_password(password)) == 0;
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
  const member::Member* const cluster = context.node().runtime.cluster();
  if (cluster == nullptr || !cluster->is_member()) {
    Rights& rights = context.node().exec.rights();
    const uint64_t version = rights.version();
    if (!change_own_settings(context, changes)) return;
    // The stored password may be another one than the setting's.
    if (changes.size() == 1 && find_setting(changes.front().name) == find_setting("requirepass"))
      rights.apply_password();
    if (rights.version() == version || store_users(context)) context.reply().ok();
  } else if (!set_in_map(context, changes) && !set_password_in_map(context, changes)) {
    change_member_settings(context, changes);
  }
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
  if (would_write_revoked_password(node)) return context.reply().error(kRevokedPassword);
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
  if (node.stored_users != nullptr) node.stored_users->note_config_rewrite();
  node.runtime.log().write(LogLevel::notice, "CONFIG REWRITE saved the current settings to {}",
                           path);
  if (store_users(context)) context.reply().ok();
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
