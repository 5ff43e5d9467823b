#include "admin/commands/acl_commands.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <set>
#include <utility>
#include <vector>

#include "access/user_edits.h"
#include "access/user_lines.h"
#include "admin/modules.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "config/declared/configured_users.h"
#include "config/map_watch.h"
#include "config/start_users.h"
#include "config/stored_users.h"
#include "server/exec/node_context.h"
#include "server/runtime/random_hex.h"
#include "view/map_changes.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

// The three parts of a selector, as pairs of a map.
void reply_selector(resp::ReplyWriter& reply, const access::Selector& selector) {
  reply.bulk("commands");
  reply.bulk(selector.command_rules());
  reply.bulk("keys");
  reply.bulk(selector.key_rules());
  reply.bulk("channels");
  reply.bulk(selector.channel_rules());
}

void reply_denial(resp::ReplyWriter& reply, const access::DenialEntry& entry, int64_t now_ms) {
  reply.map(10);
  reply.bulk("count");
  reply.integer(static_cast<int64_t>(entry.count));
  reply.bulk("reason");
  reply.bulk(entry.reason);
  reply.bulk("context");
  reply.bulk(entry.context);
  reply.bulk("object");
  reply.bulk(entry.object);
  reply.bulk("username");
  reply.bulk(entry.user);
  reply.bulk("age-seconds");
  reply.number(static_cast<double>(now_ms - entry.changed_ms) / 1000);
  reply.bulk("client-info");
  reply.bulk(entry.client);
  reply.bulk("entry-id");
  reply.integer(static_cast<int64_t>(entry.id));
  reply.bulk("timestamp-created");
  reply.integer(entry.created_ms);
  reply.bulk("timestamp-last-updated");
  reply.integer(entry.changed_ms);
}

}  // namespace

bool store_users(NodeContext& context) {
  StoredUsers* const users = context.node().stored_users;
  const Status stored = users == nullptr ? ok() : users->store();
  if (stored) return true;
  context.node().runtime.log().write(
      LogLevel::warning,
      "cannot store the users: {}. A restart undoes their last changes until the disk works again",
      stored.error().message);
  context.reply().error("ERR the change is in effect, but a restart may undo it: " +
                        stored.error().message);
  return false;
}

// --- users ---------------------------------------------------------------------------------------

void handle_acl_setuser(NodeContext& context) {
  context.redact_from(2);
  Modules& node = context.node();
  const std::string_view name = context.argument(2);
  if (access::has_space_or_zero(name)) return context.reply().error(errors::kBadUserName);
  const access::RuleContext rules = node.exec.rights().rule_context();
  const access::User* const present = node.exec.rights().find(name);
  access::User user = present != nullptr ? *present : access::User(std::string(name), rules);
  const auto applied = user.apply_all(context.arguments().subspan(3), rules);
  if (!applied) return context.reply().error("ERR " + applied.error());
  if (node.runtime.cluster() != nullptr) {
    return node.map_watch->users.apply(context, name, context.arguments().subspan(3));
  }
  node.exec.rights().put(std::move(user), &context.session());
  if (store_users(context)) context.reply().ok();
}

void handle_acl_deluser(NodeContext& context) {
  Modules& node = context.node();
  const auto names = context.arguments().subspan(2);
  if (std::ranges::find(names, access::User::kDefaultName) != names.end()) {
    return context.reply().error(errors::kDefaultUserStays);
  }
  // A name without a user is recorded too, which is how a restore imports deletions.
  std::vector<std::string> deleted;
  std::set<std::string_view> seen;
  int64_t count = 0;
  for (const std::string_view name : names) {
    if (!seen.insert(name).second) continue;
    deleted.emplace_back(name);
    count += node.exec.rights().find(name) != nullptr ? 1 : 0;
  }
  if (node.runtime.cluster() != nullptr) {
    return node.map_watch->users.change(
        context, {}, deleted, [count](resp::ReplyWriter& reply) { reply.integer(count); });
  }
  node.stored_users->note_deletion(deleted);
  for (const std::string& name : deleted) node.exec.rights().remove(name, &context.session());
  if (store_users(context)) context.reply().integer(count);
}

void handle_acl_getuser(NodeContext& context) {
  const access::User* const user = context.node().exec.rights().find(context.argument(2));
  resp::ReplyWriter& reply = context.reply();
  if (user == nullptr) return reply.null();
  const bool has_rate = user->rate() > 0;
  const bool has_levels = user->levels().names_any();
  const std::optional<bool> strict_order = user->strict_order();
  reply.map(6 + (has_rate ? 1U : 0U) + (has_levels ? 1U : 0U) + (strict_order ? 1U : 0U));
  reply.bulk("flags");
  const std::vector<std::string_view> flags = user->flags();
  reply.set(flags.size());
  for (const std::string_view flag : flags) reply.bulk(flag);
  reply.bulk("passwords");
  reply.array(user->password_hashes().size());
  for (const std::string& hash : user->password_hashes()) reply.bulk(hash);
  reply_selector(reply, user->selectors().front());
  reply.bulk("selectors");
  const auto others = user->selectors().subspan(1);
  reply.array(others.size());
  for (const access::Selector& selector : others) {
    reply.map(3);
    reply_selector(reply, selector);
  }
  // Redis has none of these, so clients see them only where they were set.
  if (has_rate) {
    reply.bulk("rate");
    reply.integer(user->rate());
  }
  if (has_levels) {
    reply.bulk("consistency");
    reply.bulk(access::to_string(user->levels()));
  }
  if (strict_order) {
    reply.bulk("strict-order");
    reply.bulk(*strict_order ? "yes" : "no");
  }
}

void handle_acl_list(NodeContext& context) {
  const Rights::Users& users = context.node().exec.rights().users();
  context.reply().array(users.size());
  for (const auto& [name, user] : users) context.reply().bulk(access::line_of(*user));
}

void handle_acl_users(NodeContext& context) {
  const Rights::Users& users = context.node().exec.rights().users();
  context.reply().array(users.size());
  for (const auto& [name, user] : users) context.reply().bulk(name);
}

void handle_acl_whoami(NodeContext& context) {
  const access::User* const user = context.session().user;
  if (user == nullptr) return context.reply().null();
  context.reply().bulk(user->name());
}

void handle_acl_genpass(NodeContext& context) {
  constexpr int64_t kBitsMax = 4096;
  int64_t bits = 256;
  if (context.count() > 3) {
    return context.reply().error(errors::bad_subcommand_call(context.argument(1), "ACL"));
  }
  if (context.count() == 3) {
    const auto given = command::integer_argument(context.argument(2));
    if (!given) return context.reply().error(given.error());
    bits = *given;
  }
  if (bits <= 0 || bits > kBitsMax) return context.reply().error(errors::kBadPasswordBits);
  const auto digits = static_cast<size_t>((bits + 3) / 4);
  const std::string drawn = random_hex(context.node().runtime.env().rng, (digits + 1) / 2);
  context.reply().bulk(std::string_view(drawn).substr(0, digits));
}

// --- the file ------------------------------------------------------------------------------------

void handle_acl_load(NodeContext& context) {
  Modules& node = context.node();
  const std::string path = acl_path(node.runtime.values());
  if (path.empty()) return context.reply().error(errors::kNoAclFile);
  const Result<std::string> text = node.runtime.edge().read_file(path);
  if (!text) return context.reply().error("ERR Error loading ACLs: " + text.error().message);
  auto users =
      access::read_users(*text, node.runtime.values().aclfile, node.exec.rights().rule_context());
  if (!users) return context.reply().error("ERR " + users.error());
  const bool has_default =
      std::ranges::count(*users, access::User::kDefaultName, &access::User::name) > 0;
  if (!has_default && node.exec.rights().needs_login() &&
      node.runtime.values().requirepass.empty()) {
    return context.reply().error(
        "ERR nothing was changed: the ACL file has no line for the default user. To allow access "
        "without a password, give that user a line with nopass");
  }
  std::vector<std::string> lines;
  for (const access::User& user : *users) lines.push_back(access::line_of(user));
  std::vector<std::string> present;
  for (const auto& [name, user] : node.exec.rights().users()) {
    if (name != access::User::kDefaultName) present.push_back(name);
  }
  // A standby's file doesn't speak for the source's users.
  const std::string carried =
      node.runtime.upstream().is_active() ? node.exec.rights().carried() : "";
  std::vector<std::string> deleted;
  std::vector<access::User> kept;
  for (const std::string& name : present) {
    if (std::ranges::contains(*users, name, &access::User::name)) continue;
    if (access::has_tag(carried, name)) {
      kept.push_back(*node.exec.rights().find(name));
    } else {
      deleted.push_back(name);
    }
  }
  if (node.runtime.cluster() != nullptr) {
    return node.map_watch->users.change(
        context, std::move(users).value(), deleted, {},
        record_loaded_users(node.runtime.cluster()->map(), lines,
                            node.exec.rights().rule_context().opens_channels));
  }
  node.stored_users->note_deletion(deleted);
  // As in Redis whoever is logged in has to do so again.
  for (const std::string& name : present) {
    static_cast<void>(node.exec.rights().remove(name, &context.session()));
  }
  std::ranges::move(kept, std::back_inserter(*users));
  node.exec.rights().replace_all(std::move(users).value(), &context.session());
  node.stored_users->note_acl_file(lines);
  if (store_users(context)) context.reply().ok();
}

void handle_acl_save(NodeContext& context) {
  Modules& node = context.node();
  const std::string path = acl_path(node.runtime.values());
  if (path.empty()) {
    const bool is_in_cluster = node.runtime.cluster() != nullptr;
    return context.reply().error(is_in_cluster ? errors::kUsersAreInMap : errors::kNoAclFile);
  }
  const bool is_member = node.runtime.cluster() != nullptr && node.runtime.cluster()->is_member();
  if (is_member && !context.may_block()) return context.reply().error(errors::kNotInMulti);
  std::string text;
  for (const auto& [name, user] : node.exec.rights().users()) text += access::line_of(*user) + '\n';
  const Status written = node.runtime.edge().replace_file(path, text);
  if (written && is_member) {
    const ChangeStep record =
        [&node, saved = node.exec.rights().lines()](const topology::ClusterMap& map) {
          return record_saved_users(map, node.map_watch->users.started_with(), saved);
        };
    if (record(node.runtime.cluster()->map())) return change_map(context, {record});
  }
  if (written) {
    if (node.stored_users != nullptr) node.stored_users->note_acl_file(node.exec.rights().lines());
    if (store_users(context)) context.reply().ok();
    return;
  }
  node.runtime.log().write(LogLevel::warning,
                           "ACL SAVE failed: {}. The users were not saved; check the permissions "
                           "of aclfile and the disk",
                           written.error().message);
  context.reply().error(errors::kAclNotSaved);
}

// --- what is possible, and what was refused ------------------------------------------------------

void handle_acl_cat(NodeContext& context) {
  resp::ReplyWriter& reply = context.reply();
  if (context.count() > 3) {
    return reply.error(errors::bad_subcommand_call(context.argument(1), "ACL"));
  }
  if (context.count() == 2) {
    reply.array(access::categories().size());
    for (const access::Category& category : access::categories()) reply.bulk(category.name);
    return;
  }
  const uint32_t category = access::category_named(context.argument(2));
  if (category == 0 && !access::is_only_in_redis("@" + std::string(context.argument(2))))
    return reply.error(errors::unknown_category(context.argument(2)));
  const command::CommandTable& table = context.node().runtime.commands();
  std::vector<std::string_view> names;
  for (uint32_t index = 0; index < table.size(); ++index) {
    const command::Command& command = table.at(index);
    if ((command.categories & category) != 0) names.push_back(command.full_name);
  }
  reply.array(names.size());
  for (const std::string_view name : names) reply.bulk(name);
}

void handle_acl_dryrun(NodeContext& context) {
  resp::ReplyWriter& reply = context.reply();
  const access::User* const user = context.node().exec.rights().find(context.argument(2));
  if (user == nullptr) return reply.error(errors::user_not_found(context.argument(2)));
  const auto request = context.arguments().subspan(3);
  const command::Command* const command = context.node().runtime.commands().find_request(request);
  if (command == nullptr) return reply.error(errors::command_not_found(request[0]));
  if (!command->arity_fits(request.size())) {
    return reply.error(errors::wrong_arity(command->full_name));
  }
  const access::Verdict verdict = user->check(*command, request);
  if (verdict.is_allowed()) return reply.ok();
  if (verdict.denial == access::Denial::command) {
    return reply.bulk("This user has no permissions to run the '" + command->full_name +
                      "' command");
  }
  reply.bulk("This user has no permissions to access the '" +
             errors::quoted(request[verdict.argument]) +
             (verdict.denial == access::Denial::key ? "' key" : "' channel"));
}

void handle_acl_log(NodeContext& context) {
  resp::ReplyWriter& reply = context.reply();
  access::DenialLog& log = context.node().exec.rights().log();
  int64_t count = 10;
  if (context.count() > 3) {
    return reply.error(errors::bad_subcommand_call(context.argument(1), "ACL"));
  }
  if (context.count() == 3) {
    if (command::is(context.argument(2), "RESET")) {
      log.clear();
      return reply.ok();
    }
    const auto given = command::integer_argument(context.argument(2));
    if (!given) return reply.error(given.error());
    count = std::max<int64_t>(*given, 0);
  }
  const size_t shown = std::min(static_cast<size_t>(count), log.entries().size());
  reply.array(shown);
  for (size_t i = 0; i < shown; ++i) {
    reply_denial(reply, log.entries()[i], context.node().runtime.now_ms());
  }
}

void handle_acl_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "CAT [<category>]",
      "    List all commands that belong to <category>, or all command categories",
      "    when no category is specified.",
      "DELUSER <username> [<username> ...]",
      "    Delete a list of users.",
      "DRYRUN <username> <command> [<arg> ...]",
      "    Returns whether the user can execute the given command without executing the command.",
      "GETUSER <username>",
      "    Get the user's details.",
      "GENPASS [<bits>]",
      "    Generate a secure 256-bit user password. The optional `bits` argument can",
      "    be used to specify a different size.",
      "LIST",
      "    Show users details in config file format.",
      "LOAD",
      "    Reload users from the ACL file.",
      "LOG [<count> | RESET]",
      "    Show the ACL log entries.",
      "SAVE",
      "    Save the current config to the ACL file.",
      "SETUSER <username> <attribute> [<attribute> ...]",
      "    Create or modify a user with the specified attributes.",
      "USERS",
      "    List all the registered usernames.",
      "WHOAMI",
      "    Return the current connection username.",
  });
  command::reply_help(context.reply(), "ACL", kLines);
}

}  // namespace quoris::server
