#include "admin/commands/follower_commands.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admin/modules.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "resp/link_frames.h"
#include "server/exec/node_context.h"
#include "sites/followers/followers.h"
#include "sites/jobs/snapshot_sender.h"
#include "sites/replicaof/replicaof.h"
#include "sites/replicaof/source_link.h"
#include "switchover/promotion_request.h"
#include "view/map_changes.h"

namespace quoris::server {

namespace {

// The host is shown in INFO, whose separators it must not contain.
bool is_announceable_host(std::string_view host) {
  constexpr size_t kHostBytesMax = 255;
  return host.size() <= kHostBytesMax && is_valid_client_name(host) &&
         host.find_first_of(",=") == std::string_view::npos;
}

// Returns an error, or an empty string.
std::string set_replconf_option(Session& session, FollowerHandshake& handshake,
                                std::string_view name, std::string_view value) {
  using command::is;
  if (is(name, "capa")) {
    if (is(value, "eof")) session.takes_unknown_lengths = true;
    if (is(value, "psync2")) handshake.knows_psync2 = true;
    // Redis tells no version, and this means 8.0 or later. Those before 8.8 refuse the snapshot if
    // the difference matters.
    if (is(value, "rdb-channel-repl")) handshake.own_dialect = rdb::Dialect::redis_8_8;
  } else if (is(name, "listening-port")) {
    const auto port = command::integer_argument(value);
    if (!port) return std::string(port.error());
    handshake.port = static_cast<uint16_t>(std::clamp<int64_t>(*port, 0, UINT16_MAX));
    session.wants_to_follow = true;
  } else if (is(name, "ip-address")) {
    if (!is_announceable_host(value)) return "ERR REPLCONF ip-address is not a valid host";
    handshake.host = value;
  } else if (is(name, "version")) {
    handshake.own_dialect = rdb::dialect_of_server("valkey-" + std::string(value));
  } else if (is(name, "rdb-for")) {
    handshake.file_dialect = rdb::dialect_of_server(value);
    if (!handshake.file_dialect) return "ERR REPLCONF rdb-for takes a name such as redis-7.4";
  } else if (is(name, "rdb-filter-only") && is(value, "functions")) {
    handshake.wants_only_functions = true;
  } else if (!is(name, "rdb-only") && !is(name, "rdb-no-compress") &&
             !is(name, "rdb-no-checksum")) {
    return command::errors::unknown_replconf(name);
  }
  return {};
}

// Whoever may list the users learns which ones were deleted. A backup stores them.
void reply_deleted_users(NodeContext& context) {
  const resp::SourceUsers users =
      context.node().exec.rights().for_follower(context.session().bound_by);
  if (users.lines.empty())
    return context.reply().error(command::errors::no_command_right("acl|list"));
  const std::vector<std::string> names = resp::deleted_users(users);
  context.reply().array(names.size());
  for (const std::string& name : names) context.reply().bulk(name);
}

// The words at `at` are `backup-held 0|1 remote-lag|remote-wait|local-lag <seconds>`.
Followers::BackupReport backup_report_at(NodeContext& context, size_t at) {
  constexpr uint64_t kLagMaxS = UINT32_MAX;
  std::optional<uint64_t> lag_s = parse_uint64(context.argument(at + 3));
  if (lag_s) lag_s = std::min(*lag_s, kLagMaxS);
  const bool is_local = command::is(context.argument(at + 2), "local-lag");
  return {.holds_state = context.argument(at + 1) == "1",
          .remote_lag_s = is_local ? std::nullopt : lag_s,
          .awaits_upload = command::is(context.argument(at + 2), "remote-wait"),
          .local_lag_s = is_local ? lag_s.value_or(0) : 0};
}

void reply_after_backup_edit(NodeContext& context, const BackupRecordEdit& edit) {
  const member::Member* const cluster = context.node().runtime.cluster();
  if (cluster == nullptr) {
    const Status edited = context.node().followers->backups().edit_file(edit);
    return edited ? context.reply().ok() : context.reply().error("ERR " + edited.error().message);
  }
  if (!cluster->is_member()) return context.reply().error(command::errors::kNewcomer);
  if (!context.may_block()) return context.reply().error("ERR this is not allowed in MULTI");
  change_map(context,
             {[edit](const topology::ClusterMap& map) { return edit_backups_in(map, edit); }});
}

void forget_backup(NodeContext& context, const std::string& name) {
  const std::vector<BackupStatus> backups = context.node().followers->backups().list();
  const auto backup = std::ranges::find(backups, name, &BackupStatus::name);
  if (backup == backups.end())
    return context.reply().error("ERR no backup has this name; `quoris status` lists them");
  if (backup->is_following) return context.reply().error("ERR this backup still runs");
  reply_after_backup_edit(context, [name](BackupRecord& record) {
    std::erase_if(record.backups, [&name](const auto& entry) { return entry.name == name; });
  });
}

void note_restored_state(NodeContext& context, const std::string& state) {
  if (!is_announceable_host(state)) return context.reply().error(command::errors::kSyntax);
  reply_after_backup_edit(context, [state](BackupRecord& record) { record.restored_from = state; });
}

}  // namespace

void handle_replconf(NodeContext& context) {
  if (context.count() % 2 == 0) return context.reply().error(command::errors::kSyntax);
  Session& session = context.session();
  Followers& followers = *context.node().followers;
  for (size_t i = 1; i + 1 < context.count(); i += 2) {
    const std::string_view name = context.argument(i);
    const std::string_view value = context.argument(i + 1);
    // These two have no reply.
    if (command::is(name, "ack")) {
      if (context.count() == i + 6 && command::is(context.argument(i + 2), "backup-held"))
        followers.note_backup_report(session, backup_report_at(context, i + 2));
      return followers.acknowledge(session, parse_uint64(value).value_or(0));
    }
    if (command::is(name, "getack")) return;
    if (command::is(name, "deleted-users")) return reply_deleted_users(context);
    if (command::is(name, "forget-backup")) return forget_backup(context, std::string(value));
    if (command::is(name, "restored-from")) return note_restored_state(context, std::string(value));
    if (command::is(name, "backup-refused")) {
      followers.note_refusing_backup();
      continue;
    }
    if (command::is(name, "cluster-id")) {
      const member::Member* const cluster = context.node().runtime.cluster();
      if (cluster != nullptr && cluster->map().id == value)
        return context.reply().error(kFollowsItself);
      continue;
    }
    FollowerHandshake& handshake = followers.handshake(session);
    if (command::is(name, "quoris")) {
      handshake.knows_missing_line = parse_uint64(value).value_or(0) >= 2;
      if (i + 3 < context.count() && command::is(context.argument(i + 2), "name"))
        handshake.name = context.argument(i + 3).substr(0, Followers::kNameBytesMax);
      if (i + 5 < context.count() && command::is(context.argument(i + 4), "remote"))
        handshake.remote = context.argument(i + 5).substr(0, Followers::kNameBytesMax);
      handshake.identity = source_identity(context.node().runtime.cluster(), session);
      const size_t last = context.count() - 1;
      handshake.takes_frames = last > i + 1 && command::is(context.argument(last - 1), "frames") &&
                               context.argument(last) == "1";
      handshake.takes_revocations = last > i + 3 && context.argument(last - 2) == "1" &&
                                    command::is(context.argument(last - 3), "revocations");
      std::string reply = handshake.identity;
      if (handshake.takes_frames) reply.replace(0, reply.find(' '), resp::kFramedIdentity);
      return context.reply().simple(reply);
    }
    const std::string error = set_replconf_option(session, handshake, name, value);
    if (!error.empty()) return context.reply().error(error);
  }
  context.reply().ok();
}

namespace {

// Returns true after an error reply.
bool refuses_unsynced(NodeContext& context) {
  if (!context.node().replicaof.awaits_full_sync()) return false;
  context.reply().error("NOMASTERLINK this standby has not synced with its source");
  return true;
}

}  // namespace

void handle_psync(NodeContext& context) {
  const auto next_byte = command::integer_argument(context.argument(2));
  if (!next_byte) return context.reply().error(next_byte.error());
  if (context.count() == 4 && command::is(context.argument(3), "FAILOVER")) {
    return accept_failover(context, std::string(context.argument(1)), *next_byte);
  }
  if (context.count() > 3) return context.reply().error(command::errors::kSyntax);
  if (refuses_unsynced(context)) return;
  context.node().followers->add(context.session(), context.argument(1), *next_byte);
}

void handle_sync(NodeContext& context) {
  Session& session = context.session();
  if (session.wants_to_follow) return context.reply().error(command::errors::kNoReplicas);
  if (refuses_unsynced(context)) return;
  Modules& node = context.node();
  const FollowerHandshake& handshake = node.followers->handshake(session);
  if (handshake.wants_only_functions) {
    context.reply().raw(functions_snapshot(node.exec.functions().libraries_if_any()));
    return session.close_after_reply();
  }
  // Only Quoris's tools announce a version here, and a backup must suit older releases too. Any
  // other file has an unknown reader, so it is written as DUMP's payloads are.
  const rdb::Dialect dialect = handshake.file_dialect.value_or(
      handshake.own_dialect ? rdb::Dialect::redis : rdb::Dialect::redis_8_8);
  node.jobs.add(std::make_unique<SnapshotSender>(
      node.runtime, node.connections, node.exec.exports(), node.exec.functions(), session, dialect,
      copy_directory(node.runtime, node.storage), node.replicaof.make_export_pause()));
}

}  // namespace quoris::server
