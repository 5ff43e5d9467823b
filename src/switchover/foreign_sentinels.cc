#include "switchover/foreign_sentinels.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "base/planted.h"
#include "base/units.h"
#include "command/args.h"
#include "server/exec/node_context.h"
#include "sites/replicaof/replicaof.h"
#include "switchover/failover.h"
#include "switchover/parts.h"

namespace quoris::server {

namespace {

void overwrite_info_field(std::string& info, std::string_view name, std::string_view value) {
  const std::string label = fmt::format("\n{}:", name);
  const size_t at = info.find(label);
  if (at == std::string::npos) return;
  const size_t begin = at + label.size();
  info.replace(begin, info.find('\r', begin) - begin, value);
}

// Sentinel must not wait for a full sync, promote a node, or send readers to it.
std::string info_for_sentinel(std::string info) {
  overwrite_info_field(info, "master_link_status", "up");
  overwrite_info_field(info, "slave_priority", "0");
  overwrite_info_field(info, "replica_announced", "0");
  return info;
}

}  // namespace

bool is_foreign_sentinel(const Session& session) {
  const std::string_view name = session.name();
  return name.starts_with("sentinel-") && name.ends_with("-cmd");
}

bool may_sentinel_repoint(const std::optional<SourceSetting>& source) {
  if (QUORIS_PLANTED("roles: Sentinel undoes a promotion")) return true;
  return source && !source->is_guarded && !source->is_promoting && source->handover_id.empty();
}

bool answer_foreign_sentinel(ContextOf<SwitchoverParts> context, const InfoText& info) {
  return is_foreign_sentinel(context.session()) &&
         context.node().failover->sentinels().answer(context, info);
}

bool ForeignSentinels::obeys() const {
  std::optional<SourceSetting> source = node_.runtime.upstream().source;
  // After a restart, a standalone node guards any source. Its stored role tells which is Quoris.
  if (source && node_.runtime.cluster() == nullptr && !node_.failover->guards_role())
    source->is_guarded = false;
  return may_sentinel_repoint(source) && !node_.replicaof.status().needs_operator;
}

bool ForeignSentinels::answer(ContextOf<SwitchoverParts> context, const InfoText& info) {
  has_connected_ = true;
  awaited_since_ns_ = node_.runtime.env().clock.monotonic_ns();
  const Session& session = context.session();
  const bool is_standalone = node_.runtime.cluster() == nullptr;
  // A standalone master that has never followed anything is an ordinary Redis to Sentinel, whose
  // SLAVEOF has no FORCE.
  if (is_standalone && !node_.failover->has_followed()) return false;
  if (session.in_multi() || session.in_exec()) return false;
  const std::string& name = context.command().full_name;
  resp::ReplyWriter& reply = context.reply();
  if (name == "info") {
    reply.verbatim("txt", info_for_sentinel(info()));
  } else if (name == "multi") {
    reply.ok();
  } else if (name == "ping") {
    // After a promotion, Sentinel should give up on this node before its next failover.
    if (obeys()) managers_[session.id()] = false;
    if (obeys() || !managers_.contains(session.id())) return false;
    refuse(context);
  } else if (name == "slaveof" || name == "replicaof") {
    if (obeys() && !command::is(context.argument(2), "ONE")) return false;
    refuse(context);
  } else if (!obeys()) {
    reply.error(kNotManagedBySentinel);
  } else if (name == "config|rewrite" && is_standalone) {
    return false;
  } else {
    reply.raw(name == "exec" ? "*0\r\n" : "+OK\r\n");
  }
  return true;
}

void ForeignSentinels::refuse(ContextOf<SwitchoverParts> context) {
  context.reply().error(kNotManagedBySentinel);
  if (std::exchange(managers_[context.session().id()], true)) return;
  node_.runtime.log().write(
      LogLevel::warning,
      "refusing the Redis Sentinel at {}, which takes this node for one of its replicas. To make "
      "it forget this node, send it SENTINEL RESET or SENTINEL REMOVE",
      context.session().address());
}

void ForeignSentinels::tick() {
  std::erase_if(managers_, [this](const auto& entry) {
    return node_.connections.clients().find(entry.first) == nullptr;
  });
  if (!node_.replicaof.is_source_monitored())
    awaited_since_ns_ = node_.runtime.env().clock.monotonic_ns();
}

bool ForeignSentinels::know_this_node() const {
  return has_connected_ || node_.replicaof.is_source_monitored();
}

bool ForeignSentinels::are_locked_out() const {
  constexpr uint64_t kDiscoveryNs = 15 * kNsPerSecond;  // Sentinel looks for replicas every 10 s
  return node_.replicaof.is_source_monitored() && obeys() &&
         node_.runtime.env().clock.monotonic_ns() > awaited_since_ns_ + kDiscoveryNs;
}

}  // namespace quoris::server
