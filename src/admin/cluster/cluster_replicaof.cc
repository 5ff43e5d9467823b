#include "admin/cluster/cluster_replicaof.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "admin/modules.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "command/errors.h"
#include "monitoring/cluster_reports.h"
#include "routing/merging.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "server/storage/local_journal.h"
#include "sites/replicaof/replicaof.h"
#include "switchover/foreign_sentinels.h"
#include "view/map_changes.h"

namespace quoris::server {

namespace {

constexpr std::string_view kPromotionCancelled =
    "TRYAGAIN the partitions are not at one offset of the source, or another REPLICAOF has "
    "cancelled the promotion. Wait for master_link_status:up, or accept missing writes with "
    "REPLICAOF NO ONE FORCE";

constexpr std::string_view kPromotionBeforeCount =
    "TRYAGAIN this standby has not synced with its source, and not all primaries have confirmed "
    "that it has keys. Try again, or use REPLICAOF NO ONE FORCE";

// Reads from every partition at QUORUM. The requests carry this node's map, so afterwards every
// primary that can still commit rejects writes from an earlier replication link.
void fence_partitions(Modules& node, SessionId client, const ChangeDone& done) {
  Session* const session = node.connections.clients().find(client);
  if (session == nullptr) return;
  Router& router = node.shared_data->router();
  const std::string content = RemoteRequestWriter(RemoteRequestKind::in_sync, *session).take();
  std::vector<Request> probes;
  probes.reserve(router.partitions());
  for (uint32_t i = 0; i < router.partitions(); ++i) {
    probes.push_back(Request::probe(Level::quorum, static_cast<PartitionIndex>(i), content));
  }
  router.driver().send_all(*session, std::move(probes), [done](Responses responses) {
    done(std::string(error_of(responses, false) ? command::errors::kLinkEndUncertain : ""));
  });
}

// Waits until the link's holder has applied the stored stream and removed the source.
void await_promoted_map(Modules& node, SessionId client, uint64_t began_ns,
                        const ChangeDone& done) {
  // Long enough for another node to replace a holder that has just failed.
  constexpr uint64_t kPatienceNs = 10 * kNsPerSecond;
  constexpr uint64_t kMapPollUs = 2'000;
  if (node.connections.clients().find(client) == nullptr) return;
  const topology::ClusterMap& map = node.runtime.cluster()->map();
  const std::optional<SourceSetting> source = source_in(map);
  if (!source) {
    return node.replicaof.at_next_turn(
        [&node, client, done] { fence_partitions(node, client, done); });
  }
  if (!source->is_promoting) {
    if (std::string error = node.replicaof.missing_data_error(); !error.empty())
      return done(std::move(error));
    return done(
        std::string(is_loading_from_source(map) ? kPromotionWhileLoading : kPromotionCancelled));
  }
  if (node.runtime.env().clock.monotonic_ns() > began_ns + kPatienceNs) {
    return done(
        "UNCERTAIN the promotion continues until all received writes are applied; see "
        "master_link_problem in INFO. REPLICAOF NO ONE FORCE drops those that are left");
  }
  static_cast<void>(node.runtime.env().timers.schedule(kMapPollUs, [&node, client, began_ns, done] {
    await_promoted_map(node, client, began_ns, done);
  }));
}

// A forced promotion leaves the flag behind.
std::optional<topology::MapChange> remove_obsolete_loading_flag(const topology::ClusterMap& map) {
  if (source_in(map) || !map.has(kSourceLoadingSetting)) return std::nullopt;
  return while_loading_unchanged(map, std::string(kSourceLoadingSetting), std::nullopt);
}

// The state of one REPLICAOF NO ONE.
struct Promotion {
  bool is_forced = false;
  std::string no_source{};  // the new value of the source setting
  bool are_keys_confirmed = false;
  std::string_view refusal{};
};

// A change is proposed whatever this node's map says, because the map may be stale.
std::optional<topology::MapChange> promotion_step(Modules& node, Promotion& promotion,
                                                  const topology::ClusterMap& map) {
  const std::string name(kSourceSetting);
  promotion.refusal = {};
  if (promotion.is_forced || QUORIS_PLANTED("server: a cluster is promoted during a full sync")) {
    return topology::SetSetting{.name = name, .value = promotion.no_source};
  }
  if (is_loading_from_source(map)) {
    promotion.refusal = kPromotionWhileLoading;
    const std::string flag(kSourceLoadingSetting);
    return while_loading_unchanged(map, flag, *map.find_setting(flag));
  }
  // This node may have learned of the source only from the refusal of its first proposal.
  node.replicaof.look();
  if (!QUORIS_PLANTED("server: a node with a stale map promotes an empty standby")) {
    if (node.replicaof.awaits_full_sync()) {
      promotion.refusal = kPromotionBeforeSync;
    } else if (!promotion.are_keys_confirmed && node.shared_data != nullptr &&
               node.replicaof.lacks_first_sync() &&
               !QUORIS_PLANTED("server: a node with stale keys promotes an empty standby")) {
      promotion.refusal = kPromotionBeforeCount;
    }
    if (!promotion.refusal.empty()) return std::nullopt;
  }
  const std::optional<SourceSetting> source = source_in(map);
  if (source && source->is_fenced()) return begin_promotion(map);
  return while_source_unchanged(map, name, promotion.no_source);
}

// Asks the primaries, because this node's replicas and the members' reports may be stale. Calls
// `done` with an error unless the site has keys.
void confirm_keys(Modules& node, ChangeDone done) {
  ClusterKeyspace& keyspace = node.reports->keyspace;
  keyspace.refresh([&node, &keyspace, done = std::move(done)] {
    const auto has_keys = [](const ShownDatabase& database) { return database.totals.keys > 0; };
    std::string_view error = kPromotionBeforeCount;
    if (keyspace.is_complete())
      error = std::ranges::any_of(keyspace.databases(), has_keys) ? "" : kPromotionBeforeSync;
    node.replicaof.at_next_turn([done, error] { done(std::string(error)); });
  });
}

void end_cluster_source(NodeContext& context, bool is_forced) {
  Modules& node = context.node();
  // Shared by the steps and the callbacks, which outlive this call.
  const auto promotion = std::make_shared<Promotion>(
      Promotion{.is_forced = is_forced,
                .no_source = format_no_source(node.runtime.env().rng.below(UINT64_MAX))});
  const std::vector<ChangeStep> steps{[&node, promotion](const topology::ClusterMap& map) {
                                        return promotion_step(node, *promotion, map);
                                      },
                                      &remove_obsolete_loading_flag};
  const auto fence = [&node, promotion, client = context.session().id()](const ChangeDone& done) {
    if (!promotion->refusal.empty()) return done(std::string(promotion->refusal));
    if (node.shared_data == nullptr) return done({});
    await_promoted_map(node, client, node.runtime.env().clock.monotonic_ns(), done);
  };
  // Owns the map change that follows the count of keys, for as long as the client waits.
  const auto second_try = std::make_shared<std::shared_ptr<void>>();
  change_map(context, steps, {},
             [&node, promotion, steps, fence, second_try](const ChangeDone& done) {
               if (promotion->refusal != kPromotionBeforeCount) return fence(done);
               confirm_keys(node, [&node, promotion, steps, fence, done,
                                   weak = std::weak_ptr(second_try)](std::string error) {
                 const auto owner = weak.lock();
                 if (owner == nullptr || !error.empty()) return done(std::move(error));
                 promotion->are_keys_confirmed = true;
                 *owner = start_map_change(node, steps, fence, done);
               });
             });
}

void begin_cluster_source(NodeContext& context, const HostPort& address, bool is_forced) {
  Modules& node = context.node();
  // Shared by the step and the reply, which both outlive this call.
  const auto was_followed = std::make_shared<bool>(false);
  const auto is_refused = std::make_shared<bool>(false);
  const bool is_sentinel = is_foreign_sentinel(context.session());
  const auto step = [&node, address, was_followed, is_refused, is_sentinel, is_forced](
                        const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
    const member::Member& cluster = *node.runtime.cluster();
    const std::string name(kSourceSetting);
    const std::optional<SourceSetting> present = source_in(map);
    // This node may have learned of a promotion only from the refusal of its first proposal.
    *is_refused = is_sentinel && !may_sentinel_repoint(present);
    if (*is_refused) return std::nullopt;
    const SourceStatus link = node.replicaof.status();
    const bool is_stopped = present && (present->is_stopped || link.needs_operator);
    *was_followed = present && present->address == address && !is_stopped &&
                    !present->is_promoting && present->handover_id.empty() &&
                    !(is_forced && present->is_unconfirmed);
    SourceSetting wanted = chosen_source(address, present, is_forced, is_sentinel);
    wanted.holder = wanted.home = cluster.number();
    // A node claims the link once it replicates data.
    if (node.runtime.replication() == nullptr) {
      if (*was_followed) return std::nullopt;
      return topology::SetSetting{.name = name, .value = format_source(wanted)};
    }
    // Propose a no-op, which the Raft leader refuses if this node's map is stale.
    if (*was_followed) return while_source_unchanged(map, name, *map.find_setting(name));
    // With the same origin, the link offers its history. Otherwise it takes a full sync.
    // A full cluster could never finish that history, and so never get to another source's data.
    const bool keeps_history =
        present && !present->is_stopped &&
        !(present->address == address ? is_stopped : link.problem.starts_with("OOM"));
    if (keeps_history) {
      wanted.generation = present->generation;
      wanted.origin = present->origin;
    }
    wanted.was_demoted =
        present ? present->was_demoted : node.storage.journal().map_generation() != 0;
    return claim_link(map, wanted, cluster.number(), cluster.boot());
  };
  change_map(context, {step}, [was_followed, is_refused](resp::ReplyWriter& reply) {
    if (*is_refused) return reply.error(kNotManagedBySentinel);
    reply.raw(*was_followed ? kAlreadyConnectedReply : "+OK\r\n");
  });
}

}  // namespace

void set_cluster_source(NodeContext& context, const std::optional<HostPort>& source,
                        bool is_forced) {
  if (!context.node().runtime.cluster()->is_member()) {
    return context.reply().error(command::errors::kNewcomer);
  }
  if (!context.may_block()) return context.reply().error(command::errors::kNotInMulti);
  if (source) return begin_cluster_source(context, *source, is_forced);
  end_cluster_source(context, is_forced);
}

}  // namespace quoris::server
