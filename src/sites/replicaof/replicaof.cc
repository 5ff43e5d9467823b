#include "sites/replicaof/replicaof.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "cluster/topology/formation.h"
#include "server/connection/connections.h"
#include "server/exec/link_gate.h"
#include "server/stats/info_writer.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"
#include "sites/followers/standby_cut.h"
#include "sites/replicaof/link_holder.h"
#include "sites/replicaof/site_keys.h"

namespace quoris::server {

Replicaof::Replicaof(const LinkParts& parts)
    : parts_(parts),
      order_(parts.runtime, parts.connections.replies()),
      memory_(
          std::make_unique<HolderMemory>(HolderMemory{.users = users,
                                                      .loading_flag = LoadingFlag(runtime_),
                                                      .may_discard_history = may_discard_history,
                                                      .keep_role = keep_role,
                                                      .store_role = store_role})),
      soon_(runtime_, [this] { tick(); }) {}

Replicaof::~Replicaof() = default;

// --- what is to be copied ------------------------------------------------------------------------

std::optional<SourceSetting> Replicaof::wanted() const {
  if (runtime_.cluster() != nullptr) return source_in(runtime_.cluster()->map());
  const HostPort& address = runtime_.values().replicaof;
  if (address.host.empty()) return std::nullopt;
  if (source_ && source_->address == address) return source_;
  return SourceSetting{.address = address, .is_unconfirmed = true};
}

// After a restart the map may be stale, so the new process has to claim the link first.
bool Replicaof::keeps_link() const {
  if (!source_) return false;
  const member::Member* const cluster = runtime_.cluster();
  if (cluster == nullptr) return true;
  const bool is_this_life =
      source_->boot == cluster->boot() || QUORIS_PLANTED("server: an ended link is not fenced");
  return source_->is_fenced() && source_->holder == cluster->number() && is_this_life;
}

void Replicaof::look() {
  if (runtime_.cluster() != nullptr) {
    const LogIndex version = runtime_.cluster()->map().version;
    if (std::exchange(map_version_, version) == version) return;
  }
  std::optional<SourceSetting> now = wanted();
  if (holder_) holder_->on_map();
  if (now == source_) return;
  soon_.set(0);
  if (now && source_ && now->is_same_link(*source_)) {
    *source_ = std::move(*now);
    return;
  }
  const bool is_same_source = now && source_ && now->address == source_->address;
  memory_->source_time_ms = is_same_source ? status().source_time_ms : 0;
  holder_.reset();
  order_.forget_questions();
  source_ = std::move(now);
  may_resume_ = true;
  if (!keeps_link()) {
    memory_->missing_data.clear();
    runtime_.set_copying_source(false);
  }
  update_gate();
  if (source_) return;
  if (runtime_.cluster() == nullptr) storage_.journal().refresh();
  runtime_.log().write(LogLevel::notice,
                       "REPLICAOF has ended: no longer replicating from another server");
}

void Replicaof::update_gate() {
  WriteGate& gate = runtime_.gate();
  gate.set(GateReason::following, is_active());
  gate.set(GateReason::stale, is_active() && !runtime_.values().replica_serve_stale_data &&
                                  knows_status() && !status().is_up());
  gate.set(GateReason::never_synced, is_active() && has_never_synced());
}

bool Replicaof::lacks_first_sync() const {
  if (!source_ || QUORIS_PLANTED("server: a standby that has never synced serves reads"))
    return false;
  LocalJournal& journal = storage_.journal();
  const bool has_followed = runtime_.cluster() == nullptr
                                ? journal.status().header.is_following
                                : journal.is_on() && journal.map_generation() == 0;
  if (has_followed || !source_->handover_id.empty()) return false;
  const SourceStatus link = status();
  const bool is_new =
      source_->is_unconfirmed || source_->may_replace || link.replication_id.empty();
  return is_new && !link.is_up();
}

// A site with keys serves them: it may have restarted while its source is down.
bool Replicaof::has_never_synced() const {
  if (!lacks_first_sync()) return false;
  // The first keys may arrive before all partitions know of the full sync.
  if (runtime_.gate().has(GateReason::never_synced) && runtime_.cluster() != nullptr &&
      is_loading_from_source(runtime_.cluster()->map())) {
    return !QUORIS_PLANTED("server: readers see a full copy in progress");
  }
  return !holds_keys(storage_) && !do_peers_report_keys(runtime_);
}

bool Replicaof::awaits_full_sync() const {
  if (runtime_.is_copying_source()) return !is_active();
  return runtime_.gate().has(GateReason::never_synced) &&
         (runtime_.cluster() == nullptr || !is_loading_from_source(runtime_.cluster()->map()));
}

void Replicaof::hand_over(const HostPort& target, std::string id, bool is_forced) {
  static_cast<void>(runtime_.settings().take_over(*find_setting("replicaof"),
                                                  fmt::format("{} {}", target.host, target.port)));
  look();
  if (!source_) return;
  source_->is_unconfirmed = false;
  source_->handover_id = std::move(id);
  source_->is_handover_forced = is_forced;
}

bool Replicaof::repeat(bool is_forced) {
  const bool is_stopped = status().needs_operator;
  if (!is_stopped && source_->handover_id.empty() && !(is_forced && source_->is_unconfirmed))
    return false;
  holder_.reset();
  source_ = SourceSetting{.address = source_->address};
  may_resume_ = !is_stopped;
  return true;
}

void Replicaof::set_consent(const SourceSetting& chosen) {
  source_->is_unconfirmed = chosen.is_unconfirmed;
  source_->may_replace = chosen.may_replace;
  has_consent_ = true;
}

void Replicaof::on_recovered() {
  if (runtime_.cluster() != nullptr) return;
  look();
  // A restart is no consent to replace the data.
  if (source_) source_->is_guarded = storage_.journal().status().header.is_following;
  // Only a follower has a note of missing data, which outlasts its journal.
  if (source_ && !has_consent_ &&
      (source_->is_guarded || !storage_.journal().missing_data().empty()))
    source_->is_unconfirmed = false;
  update_gate();
  if (!is_within_full_copy(storage_, DbIndex{0})) return;
  runtime_.set_copying_source(is_active() ||
                              !QUORIS_PLANTED("server: a restart serves a part of a full sync"));
  runtime_.log().write(LogLevel::warning,
                       "this node stopped during a REPLICAOF full sync, and holds only a part of "
                       "the source's keys. Clients get -LOADING until the next full sync ends{}",
                       is_active() ? ""
                                   : ". Send REPLICAOF again, or accept the loss with REPLICAOF NO "
                                     "ONE FORCE");
}

void Replicaof::begin_turn() {
  look();
  for (const std::function<void()>& work : std::exchange(deferred_, {})) work();
}

void Replicaof::claim_if_due() {
  member::Member* const cluster = runtime_.cluster();
  if (!source_ || is_claiming_ || runtime_.replication() == nullptr || !cluster->has_lease())
    return;
  if (keeps_link()) return;
  if (source_->holder == topology::kNoNode && topology::is_forming(cluster->map())) return;
  if (preferred_holder(cluster->map(), *source_) != cluster->number()) return;
  QUORIS_REACHED("server: a node takes over the link to a source");
  is_claiming_ = true;
  SourceSetting source = *source_;
  // An entry that was never claimed has no flags.
  if (!source.is_fenced()) source.is_unconfirmed = true;
  cluster->propose(claim_link(cluster->map(), source, cluster->number(), cluster->boot()),
                   [this](const member::ProposalResult& /*result*/) { is_claiming_ = false; });
}

void Replicaof::tick() {
  look();
  update_gate();
  order_.tick();
  if (runtime_.data_phase() == DataPhase::ready) unmark_loaded_node(runtime_, storage_);
  // The first tick precedes the recovery, and a holder made then would find no journal.
  const Durability& durability = storage_.durability();
  const bool is_recovered = durability.directory() == nullptr || durability.is_ready();
  const bool is_serving = is_recovered && runtime_.gate().allows(GateAction::connect_to_source) &&
                          (generation() == 0 || runtime_.replication() != nullptr);
  if (is_serving) claim_if_due();
  if (!is_serving || !keeps_link()) return holder_.reset();
  if (holder_ && holder_->end() != LinkHolder::End::none) {
    may_resume_ = holder_->end() == LinkHolder::End::may_resume;
    holder_.reset();
    order_.forget_questions();
  } else if (!holder_) {
    log_start();
  }
  if (!holder_)
    holder_ =
        std::make_unique<LinkHolder>(parts_, *source_, *memory_, std::exchange(may_resume_, true));
  holder_->tick();
  if (source_->is_fenced()) reports_.publish(holder_->status());
}

void Replicaof::log_start() {
  const std::string address = format_host_port(source_->address);
  if (source_->generation != source_->origin) {
    return runtime_.log().write(
        LogLevel::notice,
        "this node now replicates from {} (REPLICAOF) on behalf of the cluster, taking over from "
        "the node that did so before. No action is needed",
        address);
  }
  if (!source_->handover_id.empty()) {
    return runtime_.log().write(LogLevel::notice, "now replicating from {}, the target of FAILOVER",
                                address);
  }
  runtime_.log().write(
      LogLevel::notice,
      "now replicating from {} (REPLICAOF): a full sync, if needed, replaces all existing data",
      address);
}

bool Replicaof::has_commands() const { return holder_->replayer().wants_turn(); }

void Replicaof::run_turn() {
  if (holder_ && has_commands()) holder_->replayer().run_turn();
  order_.run_turn(holder_ ? ordering_replayer() : nullptr);
}

const Replayer* Replicaof::ordering_replayer() const {
  return generation() != 0 && holder_->knows_markers() ? &holder_->replayer() : nullptr;
}

// A link that has stopped applies nothing more.
std::unique_ptr<CopyCut> Replicaof::make_export_pause() {
  if (generation() == 0 || runtime_.replication() == nullptr || runtime_.partitions() == 1 ||
      status().needs_operator || QUORIS_PLANTED("server: a standby's export has holes")) {
    return nullptr;
  }
  return std::make_unique<StandbyCut>(runtime_.env().timers, parts_.journal, *this,
                                      StandbyCut::Use::file);
}

void Replicaof::hold_stream() {
  if (generation() == 0 || !can_store_stream(parts_)) return;
  if (source_->holder == runtime_.cluster()->number()) return on_hold();
  runtime_.replication()->notify(
      source_->holder, {.kind = member::Notification::Kind::link_hold, .subject = {}, .text = {}});
}

void Replicaof::on_hold() {
  if (holder_) holder_->hold_stream();
}

// --- the status ----------------------------------------------------------------------------------

SourceStatus Replicaof::status() const {
  if (!source_) return {};
  SourceStatus status{.generation = generation(), .full_syncs = memory_->full_syncs};
  if (holder_) status = holder_->status();
  if (!keeps_link()) status = reports_.status();
  // The holder may not have read the journal yet.
  if (runtime_.cluster() == nullptr && !status.is_up() &&
      runtime_.gate().allows(GateAction::read_store)) {
    status.missing_data =
        memory_->missing_data.empty() ? storage_.journal().missing_data() : memory_->missing_data;
  }
  if (status.source_time_ms != 0) {
    status.lag_ms = std::max<int64_t>(runtime_.now_ms() - status.source_time_ms, 0);
  }
  return status;
}

std::string Replicaof::missing_data_error() const {
  const std::string missing = status().missing_data;
  if (missing.empty()) return {};
  return fmt::format(
      "ERR this replica lacks data of its source ({}). Accept the loss with REPLICAOF NO ONE FORCE",
      missing);
}

bool Replicaof::is_source_monitored() const {
  constexpr uint64_t kHelloLifeNs = 5 * kNsPerSecond;  // each Sentinel sends one every two seconds
  const std::optional<uint64_t>& hello_ns = memory_->sentinel_hello_ns;
  return holder_ && hello_ns && runtime_.env().clock.monotonic_ns() < *hello_ns + kHelloLifeNs;
}

void Replicaof::write_info(InfoWriter& out) const {
  out.add("master_host", source_->address.host);
  out.add("master_port", source_->address.port);
  status().write_info(out);
  out.add("slave_priority", 0);  // a Sentinel of the source must never promote this node
  out.add("slave_read_only", runtime_.values().replica_read_only ? 1 : 0);
  out.add("replica_announced", 0);  // nor offer it to applications
}

void Replicaof::write_more_info(InfoWriter& out) const {
  if (runtime_.cluster() != nullptr) {
    const topology::Member* const holder = runtime_.cluster()->map().find(source_->holder);
    out.add("master_link_node", holder == nullptr ? "?" : holder->name);
  }
  const SourceStatus link = status();
  out.add("master_link_problem", link.problem);
  if (!knows_status()) return;
  out.add("master_full_syncs", link.full_syncs);
  out.add("master_not_taken", link.not_taken);
  out.add("master_not_taken_kinds", link.not_taken_kinds);
  out.add("master_missing_data", link.missing_data);
  out.add("slave_stored_repl_offset", link.stored_offset);
  out.add("master_last_applied_time_ms", link.source_time_ms);
  out.add("master_lag_ms", link.lag_ms);
  out.add("master_link_needs_operator", link.needs_operator ? 1 : 0);
  out.add("master_promotion_in_progress", source_->is_promoting ? 1 : 0);
}

void Replicaof::write_role(resp::ReplyWriter& reply) const {
  const SourceStatus link = status();
  reply.array(5);
  reply.bulk("slave");
  reply.bulk(source_->address.host);
  reply.integer(source_->address.port);
  reply.bulk(link.phase_name());
  reply.integer(link.is_up() ? static_cast<int64_t>(link.applied_offset) : -1);
}

}  // namespace quoris::server
