#include "server/interop/replicaof/replicaof.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "rdb/left_out.h"
#include "rdb/payload.h"
#include "server/connection/connections.h"
#include "server/exec/link_gate.h"
#include "server/runtime/runtime.h"
#include "server/stats/info_writer.h"
#include "server/storage/storage.h"
#include "store/type_info.h"

namespace quoris::server {

namespace {

// Between two links.
constexpr uint64_t kPauseNs = kNsPerSecond / 4;
constexpr uint64_t kPauseMaxNs = 15 * kNsPerSecond;

}  // namespace

Replicaof::~Replicaof() = default;

// --- what is to be copied ------------------------------------------------------------------------

bool can_fence_links(Runtime& runtime) { return runtime.replication() != nullptr; }

std::optional<SourceSetting> Replicaof::wanted() const {
  if (runtime_.cluster() != nullptr) return source_in(runtime_.cluster()->map());
  const HostPort& address = runtime_.values().replicaof;
  if (address.host.empty()) return std::nullopt;
  return SourceSetting{.address = address};
}

// After a restart the map may be stale, so the new process has to claim a fenced link first.
bool Replicaof::keeps_link() const {
  if (!source_) return false;
  const member::Member* const cluster = runtime_.cluster();
  if (cluster == nullptr) return true;
  const bool is_this_life = !source_->is_fenced() || source_->boot == cluster->boot() ||
                            QUORIS_PLANTED("server: an ended link is not fenced");
  return source_->holder == cluster->number() && is_this_life;
}

void Replicaof::look() {
  if (runtime_.cluster() != nullptr) {
    const LogIndex version = runtime_.cluster()->map().version;
    if (std::exchange(map_version_, version) == version) return;
  }
  std::optional<SourceSetting> now = wanted();
  if (now == source_) return;
  end();
  source_ = std::move(now);
  is_lost_ = false;
  copy_ = FullCopyId();
  if (!keeps_link() || source_->is_fenced()) upstream_.is_copying = false;
  if (!source_) {
    runtime_.log().write(LogLevel::notice,
                         "REPLICAOF has ended: no longer replicating from another server");
  }
}

void Replicaof::on_recovered() {
  if (runtime_.cluster() != nullptr || !is_within_full_copy(storage_, DbIndex{0})) return;
  look();
  upstream_.is_copying = is_active();
  runtime_.log().write(LogLevel::warning,
                       "this node stopped during a REPLICAOF full sync, and holds only a part of "
                       "the source's keys. {}",
                       is_active() ? "Reads get -LOADING until the next full sync ends"
                                   : "Send REPLICAOF again to complete the data");
}

void Replicaof::begin_turn() {
  look();
  for (const std::function<void()>& work : std::exchange(deferred_, {})) work();
}

void Replicaof::claim_if_due() {
  member::Member* const cluster = runtime_.cluster();
  if (!source_ || is_claiming_ || !can_fence_links(runtime_) || !cluster->has_lease()) return;
  if (source_->is_fenced() && keeps_link()) return;
  if (preferred_holder(cluster->map(), *source_) != cluster->number()) return;
  QUORIS_REACHED("server: a node takes over the link to a source");
  is_claiming_ = true;
  cluster->propose(claim_link(cluster->map(), *source_, cluster->number(), cluster->boot()),
                   [this](const member::ProposalResult& /*result*/) { is_claiming_ = false; });
}

void Replicaof::tick() {
  look();
  if (runtime_.data_phase() == DataPhase::ready) unmark_loaded_node(runtime_, storage_);
  const bool is_serving = !storage_.is_loading() && !runtime_.is_stopping() &&
                          (generation() == 0 || runtime_.replication() != nullptr);
  if (is_serving) claim_if_due();
  if (!is_serving || !keeps_link()) return end();
  if (sequencer_ && sequencer_->has_lost_writes()) copy_anew("a partition has lost writes");
  const bool was_lost = std::exchange(is_lost_, false);
  if (was_lost) end();
  if (!applier_) begin(!was_lost);
  if (is_resuming_ && applier_->is_through()) resume();
  if (link_ && link_->state() == SourceLink::State::ended) link_.reset();
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  // Without a lease the map may be stale, and nothing stops the full copy of an unfenced link.
  const bool is_current = runtime_.cluster() == nullptr || runtime_.cluster()->has_lease();
  if (!link_ && now_ns >= retry_ns_ && is_current && !is_resuming_) connect();
  update_loading_flag();
  if (sequencer_) reports_.publish(status());
  if (!link_ || now_ns < told_ns_ + kNsPerSecond) return;
  told_ns_ = now_ns;
  if (link_->state() == SourceLink::State::stream && applier_->has_room()) add_checkpoint();
  link_->tick();
}

// --- incomplete data -----------------------------------------------------------------------------

bool Replicaof::is_incomplete() const {
  if (!sequencer_) return upstream_.is_copying;
  if (copy_ == FullCopyId()) return sequencer_->has_loading_partition();
  return sequencer_->lowest_position() < position_at(0);
}

void Replicaof::update_loading_flag() {
  if (!sequencer_ || is_resuming_) return;
  loading_flag_.request((link_ && link_->is_loading()) || is_incomplete());
}

bool Replicaof::prepare_to_load() {
  update_loading_flag();
  return !sequencer_ || loading_flag_.is_committed();
}

bool Replicaof::has_data_to_keep() {
  // Pending parcels may complete the data.
  if (!applier_->is_through()) return true;
  if (is_incomplete()) return false;
  const bool is_shared = runtime_.replication() != nullptr;
  if (is_shared) {
    const member::Member& cluster = *runtime_.cluster();
    const auto is_here = [&](const topology::Partition& partition) {
      return topology::contains(partition.replicas, cluster.number());
    };
    if (!std::ranges::all_of(cluster.map().partitions, is_here)) return true;
    if (sequencer_ && sequencer_->highest_position().is_in_stream) return true;
  }
  store::Store& store = storage_.store();
  return std::ranges::any_of(store.created(), [&](DbIndex db) {
    return store.db(db).size() > 0 && (!is_shared || runtime_.layout().holds_keys(db));
  });
}

// --- the link ------------------------------------------------------------------------------------

void Replicaof::begin(bool may_resume) {
  if (source_->is_fenced()) {
    sequencer_ = std::make_unique<LinkSequencer>(runtime_.commands(), generation(),
                                                 runtime_.cluster()->map().partitions.size());
  }
  const std::string address = format_host_port(source_->address);
  applier_ = std::make_unique<Applier>(
      runtime_, connections_, address, sequencer_.get(),
      Applier::Events{.on_progress =
                          [this] {
                            if (link_) link_->go_on();
                            if (sequencer_ && is_loading_from_source(runtime_.cluster()->map()))
                              update_loading_flag();
                          },
                      .on_lost = [this](const std::string& why) { copy_anew(why); },
                      .on_refused =
                          [this](std::string_view error, std::string_view first_words) {
                            leave_out(fmt::format("a command that failed with {}",
                                                  error.substr(0, error.find(' '))),
                                      first_words);
                          }});
  feed_ = std::make_unique<CommandFeed>(
      runtime_, [this](const std::string& kind, std::string_view name) { leave_out(kind, name); });
  place_ = StreamPlace();
  left_out_ = LeftOut();
  pause_ns_ = retry_ns_ = down_since_ns_ = 0;
  is_resuming_ = sequencer_ != nullptr;
  may_resume_ = may_resume;
  if (is_resuming_) add_probe(LinkMarker());
  if (source_->generation != source_->origin) {
    return runtime_.log().write(
        LogLevel::notice,
        "this node now replicates from {} (REPLICAOF) on behalf of the cluster, taking over from "
        "the node that did so before. No action is needed",
        address);
  }
  runtime_.log().write(LogLevel::notice,
                       "now replicating from {} (REPLICAOF): its data replaces all existing data",
                       address);
}

// Continues behind what earlier links have applied since REPLICAOF, if the partitions agree.
void Replicaof::resume() {
  is_resuming_ = false;
  const std::optional<LinkCheckpoint> checkpoint = sequencer_->common_checkpoint();
  const FullCopyId copy = sequencer_->lowest_position().copy;
  replayed_until_ = sequencer_->highest_position();
  if (!may_resume_ || !checkpoint || copy.generation < source_->origin) return;
  QUORIS_REACHED("server: a link resumes from a checkpoint");
  copy_ = copy;
  checkpoint_ = *checkpoint;
  place_ = {.id = checkpoint->replication_id, .offset = checkpoint->offset};
  feed_->select_database(checkpoint->database);
  feed_->set_major_version(copy.major_version());
  applier_->note_offset(checkpoint->offset);
}

LinkPosition Replicaof::position_at(uint64_t offset) const {
  return {.copy = copy_, .is_in_stream = true, .number = offset};
}

// DBSIZE reaches every partition and changes no key: it moves their markers, and fetches them.
void Replicaof::add_probe(const LinkMarker& marker) {
  Parcel parcel{.end_offset = place_.offset, .marker = marker};
  parcel.add(std::array<std::string_view, 1>{"DBSIZE"});
  applier_->add(std::move(parcel));
  applier_->flush();
}

// The first checkpoint after a snapshot also opens the partitions to readers.
void Replicaof::add_checkpoint() {
  const LinkCheckpoint checkpoint{
      .replication_id = place_.id, .offset = place_.offset, .database = feed_->database()};
  if (!sequencer_ || std::exchange(checkpoint_, checkpoint) == checkpoint) return;
  add_probe({.position = position_at(place_.offset), .checkpoint = checkpoint});
}

void Replicaof::end() {
  link_.reset();
  applier_.reset();
  sequencer_.reset();
  feed_.reset();
  parcel_.reset();
}

void Replicaof::connect() {
  Transport* const transport = runtime_.edge().transport();
  if (transport == nullptr) {
    problem_ = "outgoing connections are not available";
    return;
  }
  SourceLink::Taker& self = *this;
  link_ = std::make_unique<SourceLink>(runtime_, storage_, *transport,
                                       SourceLink::Options{.source = source_->address,
                                                           .user = runtime_.values().masteruser,
                                                           .password = runtime_.values().masterauth,
                                                           .from = place_},
                                       self);
}

// Called by the link, which goes with the next tick.
void Replicaof::on_ended(const std::string& why) {
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  if (std::exchange(was_up_, false)) down_since_ns_ = now_ns;
  pause_ns_ = std::clamp(pause_ns_ * 2, kPauseNs, kPauseMaxNs);
  retry_ns_ = now_ns + pause_ns_;
  if (std::exchange(problem_, why) != why) {
    runtime_.log().write(LogLevel::warning,
                         "the REPLICAOF link to {} is down, reconnecting: {}. If this persists, "
                         "check that server and the network",
                         format_host_port(source_->address), why);
  }
}

// Called by the applier, which goes with the next tick.
void Replicaof::copy_anew(const std::string& why) {
  is_lost_ = true;
  runtime_.log().write(LogLevel::warning,
                       "starting a full sync from {}, because some replicated writes may not have "
                       "been applied ({}). It replaces all keys, and reads get -LOADING while it "
                       "loads. No action is needed unless this repeats",
                       format_host_port(source_->address), why);
}

// --- what comes over it --------------------------------------------------------------------------

void Replicaof::begin_snapshot(uint64_t major_version) {
  runtime_.log().write(LogLevel::notice, "full sync: replacing all data with the snapshot from {}",
                       format_host_port(source_->address));
  ++full_copies_;
  keys_ = 0;
  place_ = StreamPlace();
  feed_->begin(true);
  feed_->set_major_version(major_version);
  copy_ = FullCopyId::of(generation(), full_copies_, major_version);
  checkpoint_ = LinkCheckpoint();
  upstream_.is_copying = !sequencer_;
  for (const auto& words : {std::array<std::string_view, 2>{"FLUSHALL", "ASYNC"},
                            std::array<std::string_view, 2>{"FUNCTION", "FLUSH"}}) {
    Parcel parcel;
    parcel.add(words);
    add_to_snapshot(std::move(parcel));
  }
}

void Replicaof::add_to_snapshot(Parcel parcel) {
  parcel.marker.position = {.copy = copy_, .number = ++snapshot_parcels_};
  applier_->add(std::move(parcel));
}

void Replicaof::take_key(const rdb::FileKey& key) {
  if (!key.library.empty()) {
    Parcel parcel;
    parcel.add(std::array<std::string_view, 4>{"FUNCTION", "LOAD", "REPLACE", key.library});
    return add_to_snapshot(std::move(parcel));
  }
  ++keys_;
  if (!feed_->takes_database(raw(key.db), key.key)) return;
  if (!key.left_out.empty()) return leave_out(key.left_out, key.key);
  const store::TypeInfo* const info = store::find_type_info(key.value.type);
  if (info != nullptr && !runtime_.allows_format(info->format)) {
    return leave_out(
        fmt::format("a value of the type {}, which needs all nodes upgraded to 0.3.0", info->name),
        key.key);
  }
  if (!key.value.lacks.empty()) leave_out(std::string(key.value.lacks), key.key);
  std::string payload;
  payload.reserve(key.bytes_of_value.size() + 16);
  payload += static_cast<char>(key.type);
  payload += key.bytes_of_value;
  rdb::append_footer(payload);
  if (payload.size() > storage_.data_settings().proto_max_bulk_len) {
    return leave_out("a value above proto-max-bulk-len", key.key);
  }
  const std::string expiry = std::to_string(key.expire_at_ms < 0 ? 0 : key.expire_at_ms);
  const bool has_idle = key.idle_s >= 0;
  const std::string access = std::to_string(has_idle ? key.idle_s : key.frequency);
  const std::array<std::string_view, 8> words{
      "RESTORE", key.key, expiry, payload, "REPLACE", "ABSTTL", has_idle ? "IDLETIME" : "FREQ",
      access};
  const bool has_access = has_idle || key.frequency >= 0;
  Parcel parcel{.db = key.db};
  parcel.add(std::span(words).first(has_access ? words.size() : words.size() - 2));
  add_to_snapshot(std::move(parcel));
}

void Replicaof::begin_stream(const StreamPlace& place, const rdb::FileStream* snapshot) {
  const std::string address = format_host_port(source_->address);
  if (snapshot != nullptr) {
    for (uint64_t i = 0; i < snapshot->notes_of_modules(); ++i) leave_out("a module's data", "");
    runtime_.log().write(
        LogLevel::notice, "full sync: received {} from {}; now streaming its changes{}",
        counted(keys_, "key"), address,
        left_out_.empty()
            ? ""
            : fmt::format(". Data that could not be applied was skipped and is missing here (count "
                          "by kind: {}). Copy that data another way if you need it",
                          left_out_.counts()));
    applier_->note_offset(place.offset);
    feed_->select_database(snapshot->stream_database());
    upstream_.is_copying = false;
    unmark_loaded_node(runtime_, storage_);
  } else {
    // The source has failed over. It vouches for the old stream up to the requested offset,
    // but an earlier link may have applied more of it.
    if (sequencer_ && place.id != place_.id &&
        sequencer_->highest_position() > position_at(place_.offset)) {
      return copy_anew("the source has a new replication id");
    }
    feed_->begin(false);
    runtime_.log().write(LogLevel::notice, "resumed replication from {} without a full sync",
                         address);
  }
  place_ = place;
  pause_ns_ = 0;
  was_up_ = true;
  problem_.clear();
  add_checkpoint();
}

void Replicaof::take_command(std::span<const std::string_view> words) {
  if (is_lost_) return;
  const bool is_new = position_at(place_.offset) >= replayed_until_ ||
                      QUORIS_PLANTED("server: replayed writes of the source are batched");
  is_gathered_ = sequencer_ && is_new && feed_->is_plain(words) &&
                 applier_->gather(static_cast<DbIndex>(feed_->database()), words);
  if (!is_gathered_) parcel_ = feed_->take(words);
}

void Replicaof::note_offset(uint64_t offset) {
  if (is_lost_) return;
  if (is_gathered_) {
    applier_->end_gathered(position_at(offset));
  } else if (parcel_) {
    parcel_->end_offset = offset;
    parcel_->marker.position = position_at(offset);
    applier_->add(std::move(*parcel_));
    parcel_.reset();
  } else if (!feed_->is_within_transaction()) {
    applier_->note_offset(offset);
  }
  if (!feed_->is_within_transaction()) place_.offset = offset;
}

void Replicaof::leave_out(const std::string& kind, std::string_view name) {
  if (!left_out_.add(kind, name)) return;
  constexpr size_t kNameShown = 80;
  runtime_.log().write(LogLevel::warning,
                       "REPLICAOF skipped data from {} that it could not apply (NOT TAKEN: {}{}). "
                       "That data is missing here; copy it another way if you need it",
                       format_host_port(source_->address), kind,
                       name.empty() ? "" : ": " + quote_for_display(name.substr(0, kNameShown)));
}

// --- what is said of it --------------------------------------------------------------------------

SourceStatus::Phase Replicaof::phase() const {
  using Phase = SourceStatus::Phase;
  using State = SourceLink::State;
  const State state = link_ ? link_->state() : State::ended;
  if (state == State::ended) return Phase::down;
  if (state < State::waiting) return Phase::connecting;
  const bool is_flagged = sequencer_ && is_loading_from_source(runtime_.cluster()->map());
  return state != State::stream || is_flagged || is_incomplete() ? Phase::syncing : Phase::up;
}

SourceStatus Replicaof::status() const {
  if (!source_) return {};
  if (!keeps_link()) return reports_.status();
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  const auto seconds_since = [now_ns](uint64_t then_ns) {
    return static_cast<int64_t>((now_ns - then_ns) / kNsPerSecond);
  };
  const SourceLink::Progress progress = link_ ? link_->progress() : SourceLink::Progress();
  // A client that waits for the source's offset must then be able to promote this cluster.
  const bool has_offset =
      applier_ && !(sequencer_ && is_loading_from_source(runtime_.cluster()->map()));
  return {.generation = generation(),
          .phase = phase(),
          .replication_id = applier_ ? place_.id : "",
          .read_offset = place_.offset,
          .applied_offset = has_offset ? applier_->offset() : 0,
          .silent_s = link_ ? seconds_since(link_->heard_ns()) : -1,
          .down_s = down_since_ns_ == 0 ? -1 : seconds_since(down_since_ns_),
          .snapshot_read = progress.read,
          .snapshot_total = progress.total,
          .problem = applier_ && !applier_->problem().empty() ? applier_->problem() : problem_,
          .full_syncs = full_copies_,
          .not_taken = left_out_.total(),
          .not_taken_kinds = left_out_.counts()};
}

void Replicaof::write_info(InfoWriter& out) const {
  out.add("master_host", source_->address.host);
  out.add("master_port", source_->address.port);
  status().write_info(out);
  out.add("slave_priority", 0);  // a Sentinel of the source must never promote this node
  out.add("slave_read_only", runtime_.values().replica_read_only ? 1 : 0);
  out.add("replica_announced", 1);
}

void Replicaof::write_more_info(InfoWriter& out) const {
  if (runtime_.cluster() != nullptr) {
    const topology::Member* const holder = runtime_.cluster()->map().find(source_->holder);
    out.add("master_link_node", holder == nullptr ? "?" : holder->name);
  }
  const SourceStatus link = status();
  out.add("master_link_problem", link.problem);
  if (!knows_status()) return;
  out.add(Aliased{"master_full_syncs", "master_full_copies"}, link.full_syncs);
  out.add("master_not_taken", link.not_taken);
  out.add("master_not_taken_kinds", link.not_taken_kinds);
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
