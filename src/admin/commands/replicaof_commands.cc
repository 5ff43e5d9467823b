#include "admin/commands/replicaof_commands.h"

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "admin/cluster/cluster_replicaof.h"
#include "admin/modules.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/option_words.h"
#include "server/exec/exec.h"
#include "server/exec/node_context.h"
#include "server/storage/local_journal.h"
#include "sites/jobs/job.h"
#include "sites/jobs/migration.h"
#include "sites/replicaof/replicaof.h"
#include "sites/replicaof/site_keys.h"
#include "sites/replicaof/source_link.h"
#include "switchover/failover.h"
#include "switchover/foreign_sentinels.h"

namespace quoris::server {

namespace {

namespace errors = command::errors;

// Returns why REPLICAOF NO ONE needs FORCE, or an empty string.
std::string promotion_error(Modules& node) {
  if (node.runtime.is_copying_source()) return std::string(kPromotionWhileLoading);
  if (std::string error = node.replicaof.missing_data_error(); !error.empty()) return error;
  return std::string(node.replicaof.awaits_full_sync() ? kPromotionBeforeSync : "");
}

// Only a journal can show that a source has this site's history. With one, the link decides.
bool has_only_own_keys(Modules& node) {
  return !node.replicaof.is_active() && !node.runtime.is_copying_source() &&
         !node.storage.journal().is_on() && holds_keys(node.storage);
}

void set_standalone_source(NodeContext& context, const std::optional<SourceSetting>& source) {
  Modules& node = context.node();
  if (const Status stored = node.failover->note_replicaof(source); !stored)
    return context.reply().error("ERR the role can't be stored: " + stored.error().message);
  static_cast<void>(node.runtime.settings().take_over(
      *find_setting("replicaof"),
      source ? fmt::format("{} {}", source->address.host, source->address.port) : ""));
  node.replicaof.look();
  if (source && node.replicaof.is_active()) node.replicaof.set_consent(*source);
  if (!source) node.runtime.set_copying_source(false);
  node.failover->notice_demotion();
  context.reply().ok();
}

}  // namespace

void handle_replicaof(NodeContext& context) {
  if (context.argument(1).find_first_of("/@") != std::string_view::npos)
    context.redact(1);  // a URL
  if (answer_foreign_sentinel(context)) return;
  Modules& node = context.node();
  const SettingRow& row = *find_setting("replicaof");
  const bool ends =
      command::is(context.argument(1), "NO") && command::is(context.argument(2), "ONE");
  const bool is_forced = context.count() == 4 && command::is(context.argument(3), "FORCE");
  if (context.count() > 3 && !is_forced) {
    return context.reply().error(errors::wrong_arity(context.command().full_name));
  }
  if (node.failover->is_waiting()) return context.reply().error(kReplicaofDuringFailover);
  if (ends && !is_forced) {
    if (const std::string error = promotion_error(node); !error.empty())
      return context.reply().error(error);
  }
  const std::string source = fmt::format("{} {}", context.argument(1), context.argument(2));
  SettingValues wanted;
  const std::vector<std::string> words{std::string(context.argument(1)),
                                       std::string(context.argument(2))};
  const auto parsed = parse_setting(row, wanted, words, false);
  if (!parsed) return context.reply().error("ERR " + parsed.error());
  if (!ends && is_own_cluster_address(node.runtime, wanted.replicaof)) {
    return context.reply().error(kFollowsItself);
  }
  if (!ends && !is_forced && has_only_own_keys(node)) {
    return context.reply().error(
        "ERR a full sync would replace the keys here. Add FORCE to REPLICAOF to discard them");
  }
  Replicaof& replica = node.replicaof;
  const SourceSetting chosen = chosen_source(wanted.replicaof, node.runtime.upstream().source,
                                             is_forced, is_foreign_sentinel(context.session()));
  const bool is_followed = !ends && replica.is_active() && replica.source() == wanted.replicaof;
  if (is_followed && node.runtime.cluster() == nullptr && !replica.repeat(is_forced)) {
    return context.reply().raw(kAlreadyConnectedReply);
  }
  node.runtime.log().write(LogLevel::warning, "REPLICAOF {}{} requested by client {}",
                           ends ? "NO ONE" : source, is_forced ? " FORCE" : "",
                           context.session().stream().peer_address());
  if (node.runtime.cluster() != nullptr) {
    return set_cluster_source(context, ends ? std::nullopt : std::optional(wanted.replicaof),
                              is_forced);
  }
  set_standalone_source(context, ends ? std::nullopt : std::optional(chosen));
}

namespace {

// MIGRATE host port key|"" db timeout [COPY] [REPLACE] [AUTH ...|AUTH2 ...] [KEYS key ...].
// Nothing: an error was written.
std::optional<Migration::Options> parse_migrate(NodeContext& context) {
  const auto refuse = [&context](std::string_view error) {
    context.reply().error(error);
    return std::nullopt;
  };
  Migration::Options options;
  const std::string_view key = context.argument(3);
  if (!key.empty()) options.keys.emplace_back(key);
  command::OptionReader reader(command::kMigrateSyntax, context.arguments());
  for (command::OptionWords option; reader.next(option);) {
    if (option.is_flag("COPY")) {
      options.copies = true;
    } else if (option.is_flag("REPLACE")) {
      options.replaces = true;
    } else if (option.has_values_of("AUTH") || option.has_values_of("AUTH2")) {
      options.login = {"AUTH"};
      for (size_t i = 0; i < option.values.size(); ++i) {
        options.login.emplace_back(option.values[i]);
        context.redact(option.values_at + i);
      }
    } else if (option.is_flag("KEYS")) {
      if (!key.empty()) return refuse(errors::kMigrateKeys);
      options.keys.assign(option.values.begin(), option.values.end());
    } else {
      return refuse(errors::kSyntax);
    }
  }
  const auto timeout_ms = command::integer_argument(context.argument(5));
  if (!timeout_ms) return refuse(timeout_ms.error());
  const auto db = command::integer_argument(context.argument(4));
  if (!db) return refuse(db.error());
  constexpr uint64_t kTimeoutMs = 1000;
  options.timeout_ms = *timeout_ms <= 0 ? kTimeoutMs : static_cast<uint64_t>(*timeout_ms);
  options.db = *db;
  const auto port = parse_uint64(context.argument(2));
  options.to = {.host = std::string(context.argument(1)),
                .port = static_cast<uint16_t>(port.value_or(0))};
  return options;
}

}  // namespace

void handle_migrate(NodeContext& context) {
  std::optional<Migration::Options> options = parse_migrate(context);
  if (!options) return;
  if (!context.may_block()) return context.reply().error(errors::kMigrateAlone);
  if (options->keys.empty()) return context.reply().simple("NOKEY");
  Modules& node = context.node();
  node.jobs.add(std::make_unique<Migration>(node.runtime, node.connections, context.session(),
                                            *std::move(options)));
}

}  // namespace quoris::server
