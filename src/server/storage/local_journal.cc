#include "server/storage/local_journal.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/runtime/random_hex.h"
#include "server/storage/catalog_text.h"
#include "server/storage/storage.h"
#include "store/journal/unportable_commands.h"

namespace quoris::server {

namespace {

constexpr std::string_view kJournalPingStart = "*2\r\n$4\r\nPING\r\n";

// The first words of topology::kJournalSetting.
constexpr std::string_view kJournalRendering = "rendering ";
constexpr std::string_view kJournalFollowing = "following ";
constexpr std::string_view kJournalOff = "off ";

std::string journal_ping(int64_t now_ms) {
  const std::string time = std::to_string(now_ms);
  return fmt::format("{}${}\r\n{}\r\n", kJournalPingStart, time.size(), time);
}

}  // namespace

bool is_journal_ping(std::string_view text) {
  return text.starts_with(kJournalPingStart) && text.find('*', 1) == std::string_view::npos;
}

// Keeps a batch of the outbox open for changes of the journal.
class LocalJournal::Change {
 public:
  explicit Change(LocalJournal& journal) : outbox_(journal.storage_.outbox()) {
    journal.stored_->set_time(journal.runtime_.data_time_ms());
    outbox_.begin();
  }

  ~Change() { outbox_.end(); }

  Change(const Change&) = delete;
  Change& operator=(const Change&) = delete;

 private:
  store::Outbox& outbox_;
};

const store::JournalStatus& LocalJournal::status() {
  static const store::JournalStatus off;
  return stored_ && storage_.store().has_needed(store::DataFormat::journal) ? stored_->status()
                                                                            : off;
}

bool LocalJournal::is_owner() const {
  if (!stored_ || runtime_.is_sealed()) return false;
  if (runtime_.cluster() == nullptr) return true;
  return runtime_.replication() != nullptr &&
         runtime_.replication()->is_led_here(PartitionIndex{0});
}

bool LocalJournal::may_insert() {
  return is_rendering_ && is_owner() && status().header.generation != 0 &&
         runtime_.gate().allows(GateAction::insert_in_journal);
}

// --- appending ----------------------------------------------------------------------------------

store::Spools& LocalJournal::spools() {
  if (!spools_) spools_.emplace(storage_.store(), storage_.outbox());
  spools_->set_generation(map_generation_);
  return *spools_;
}

void LocalJournal::on_text(const store::TextUnit& unit) {
  if (unit.is_lost) [[unlikely]] {
    runtime_.log().write(
        LogLevel::warning,
        "Followers need a full sync, because a large write could not be journalled "
        "for lack of memory. If this repeats, lower maxmemory or raise memory-limit");
  }
  if (raw(storage_.store().partitions()) > 1) return spools().append(unit, runtime_.data_time_ms());
  if (status().header.generation != 0) append(unit, storage_.outbox().keeps_text());
}

void LocalJournal::append(const store::TextUnit& unit, bool outlives_batch) {
  if (unit.is_lost) return skip();
  const Change change(*this);
  const store::JournalHeader& header = status().header;
  // A reader that starts behind a PING finds a SELECT before the next write.
  const bool is_ping = is_journal_ping(unit.text);
  const bool needs_select = !is_ping && header.database != unit.first_db;
  const std::optional<DbIndex> selected = is_ping ? std::nullopt : std::optional(unit.last_db);
  if (header.database != selected || unit.unportable > 0) [[unlikely]] {
    if (unit.unportable > 0) note_unportable(unit);
    store::JournalHeader next = header;
    next.database = selected;
    next.unportable += unit.unportable;
    stored_->set_header(next);
  }
  if (needs_select && !QUORIS_PLANTED("journal: a write lacks its SELECT"))
    append_bytes(store::select_command(unit.first_db), false);
  append_bytes(unit.text, outlives_batch);
}

void LocalJournal::insert(std::string_view commands) {
  const DbIndex db = status().header.database.value_or(DbIndex{0});
  const store::TextUnit unit{.text = commands, .first_db = db, .last_db = db};
  if (raw(storage_.store().partitions()) > 1) return on_text(unit);
  append(unit);
}

void LocalJournal::insert_functions(std::string_view commands, uint64_t hash) {
  const Change change(*this);
  insert(commands);
  store::JournalHeader header = status().header;
  header.functions = hash;
  stored_->set_header(header);
}

void LocalJournal::append_bytes(std::string_view bytes, bool outlives_batch) {
  if (!stored_->append(bytes, outlives_batch)) [[likely]]
    return;
  trimming_.note_append(bytes.size(), status().end, limits());
  trim();
}

JournalTrimming::Limits LocalJournal::limits() const {
  return {.backlog = storage_.limits().backlog, .lag = storage_.limits().journal_lag};
}

void LocalJournal::trim() { erase_before(trimming_.keep_from(status().end, limits())); }

void LocalJournal::erase_before(uint64_t offset) {
  const Change change(*this);
  const store::JournalHeader& header = status().header;
  stored_->trim(header.is_following ? std::min(offset, header.floor) : offset);
}

bool LocalJournal::is_ahead_of_disks() {
  return trimming_.has_disks() && runtime_.values().repl_backlog_disk_size > 0 &&
         trimming_.is_ahead_of_disks(status().end, limits()) &&
         trimming_.is_storing(runtime_.env().clock.monotonic_ns() / kNsPerUs);
}

// --- requests -----------------------------------------------------------------------------------

JournalAnswer LocalJournal::serve(const JournalRequest& request) {
  JournalAnswer answer;
  if (request.is_follower) idle_seconds_ = 0;
  if (request.generation && (*request.generation != runtime_.upstream().generation() ||
                             !runtime_.upstream().is_active())) {
    answer.outcome = JournalOutcome::fenced;
  } else {
    const Change change(*this);
    answer.outcome = run(request, answer);
  }
  if (!request.is_read()) refresh();
  if (answer.outcome != JournalOutcome::unavailable) answer.status = status();
  return answer;
}

JournalOutcome LocalJournal::run(const JournalRequest& request, JournalAnswer& answer) {
  using Action = JournalRequest::Action;
  const store::JournalStatus& now = status();
  switch (request.action) {
    case Action::status:
      if (request.bytes_max > 0) answer.bytes = stored_->note(store::JournalNote::unportable);
      if (request.generation) answer.bytes = missing_data();
      return JournalOutcome::done;
    case Action::read:
      return read(request, answer);
    case Action::start:
      if (now.is_on()) return JournalOutcome::done;
      if (runtime_.upstream().is_active()) break;
      reset(new_header(), 0);
      runtime_.log().write(LogLevel::notice, "started the journal for followers, with id {}",
                           status().header.id);
      return JournalOutcome::done;
    case Action::stop:
      stop();
      return JournalOutcome::done;
    case Action::reset:
      if (request.id.empty()) break;
      reset({.id = request.id,
             .is_following = true,
             .floor = request.floor.value_or(request.offset),
             .database = request.database,
             .cluster = cluster_id()},
            request.offset);
      [[fallthrough]];
    case Action::note_missing:
      if (!QUORIS_PLANTED("roles: missing data is not stored"))
        stored_->set_note(store::JournalNote::missing_data, request.bytes);
      return JournalOutcome::done;
    case Action::note_full_sync:
      return note_full_sync(request);
    case Action::insert:
      if (!may_insert()) break;
      insert(request.bytes);
      return JournalOutcome::done;
    case Action::follow:
      return follow(request);
    case Action::append:
      return store_received(request);
    case Action::promote:
      if (!now.header.is_following) return JournalOutcome::done;
      // update_map() would take the pending proposal for a deposed owner's, and drop the former
      // ids.
      if (is_proposing_ && !QUORIS_PLANTED("journal: a promotion overtakes a change of the map"))
        return JournalOutcome::unavailable;
      promote(true);
      return JournalOutcome::done;
  }
  return JournalOutcome::mismatch;
}

JournalOutcome LocalJournal::read(const JournalRequest& request, JournalAnswer& answer) {
  if (!status().continues(request.id, request.offset)) return JournalOutcome::mismatch;
  if (request.offset < status().first) return JournalOutcome::trimmed;
  trimming_.note_read(request.offset);
  if (request.floor) {
    trimming_.note_stored(request.offset, status().end,
                          runtime_.env().clock.monotonic_ns() / kNsPerUs);
  }
  const uint64_t length =
      std::min({request.bytes_max, kJournalReadBytesMax, status().end - request.offset});
  // A replica that lags far behind must not set the reader's pace.
  answer.confirms_local =
      request.local_bytes > length / 2 &&
      (stored_->checksum(request.offset, request.local_bytes) == request.local_checksum ||
       QUORIS_PLANTED("journal: a replica's bytes are served unchecked"));
  if (!answer.confirms_local) answer.bytes = stored_->read(request.offset, length);
  return JournalOutcome::done;
}

std::string LocalJournal::read_unconfirmed(JournalRequest& request) {
  if (request.action != JournalRequest::Action::read || !status().is_on()) return {};
  std::string bytes =
      stored_->read(request.offset, std::min(request.bytes_max, kJournalReadBytesMax));
  request.local_bytes = bytes.size();
  request.local_checksum = stored_->checksum(request.offset, bytes.size());
  return bytes;
}

JournalOutcome LocalJournal::follow(const JournalRequest& request) {
  if (!status().is_on() || request.offset != status().end || request.id.empty()) {
    return JournalOutcome::mismatch;
  }
  store::JournalHeader header = status().header;
  if (request.id != header.id) replace_id(header, request.id);
  if (!std::exchange(header.is_following, true))
    header.floor = request.floor.value_or(request.offset);
  header.floor = std::max(header.floor, request.floor.value_or(0));
  if (request.database) header.database = request.database;
  header.generation = 0;
  stored_->set_header(header);
  return JournalOutcome::done;
}

JournalOutcome LocalJournal::store_received(const JournalRequest& request) {
  const store::JournalStatus& now = status();
  if (!now.header.is_following || request.id != now.header.id || request.offset > now.end) {
    return JournalOutcome::mismatch;
  }
  const std::string_view bytes = request.bytes;
  const std::string_view news =
      bytes.substr(std::min<uint64_t>(now.end - request.offset, bytes.size()));
  const uint64_t floor = std::max(now.header.floor, request.floor.value_or(0));
  const auto database = request.database && !news.empty() ? request.database : now.header.database;
  if (floor != now.header.floor || database != now.header.database) {
    store::JournalHeader header = now.header;
    header.floor = floor;
    header.database = database;
    stored_->set_header(header);
  }
  append_bytes(news, false);
  return JournalOutcome::done;
}

// --- notes --------------------------------------------------------------------------------------

std::string LocalJournal::missing_data() const {
  return std::string(stored_ ? stored_->note(store::JournalNote::missing_data) : "");
}

void LocalJournal::stop() {
  const std::string missing = missing_data();
  stored_->remove();
  stored_->set_note(store::JournalNote::missing_data, missing);
}

void LocalJournal::note_unportable(const store::TextUnit& unit) {
  constexpr auto kNote = store::JournalNote::unportable;
  auto known = store::UnportableCommands::decode(stored_->note(kNote), status());
  known.count += unit.unportable;
  known.add_commands(unit.text, status().end + unit.text.size() - 1);
  stored_->set_note(kNote, encode_fields(known));
}

JournalOutcome LocalJournal::note_full_sync(const JournalRequest& request) {
  if (!status().continues(request.id, request.offset)) return JournalOutcome::mismatch;
  constexpr auto kNote = store::JournalNote::unportable;
  auto known = store::UnportableCommands::decode(stored_->note(kNote), status());
  known.add_full_sync(request.bytes, request.offset);
  stored_->set_note(kNote, encode_fields(known));
  store::CommandText definitions;
  if (may_insert()) render_catalog(runtime_, storage_.store(), definitions);
  if (definitions.end_unit() > 0) {
    const store::TextUnit unit = definitions.unit(0);
    raw(storage_.store().partitions()) > 1 ? on_text(unit) : append(unit);
  }
  return JournalOutcome::done;
}

// --- ids ----------------------------------------------------------------------------------------

std::string LocalJournal::new_id() {
  constexpr size_t kIdBytes = 20;
  return random_hex(runtime_.env().rng, kIdBytes);
}

std::string LocalJournal::cluster_id() const {
  return runtime_.cluster() == nullptr ? std::string() : runtime_.cluster()->map().id;
}

store::JournalHeader LocalJournal::new_header() {
  store::JournalHeader header{.id = new_id()};
  begin_generation(header);
  return header;
}

void LocalJournal::begin_generation(store::JournalHeader& header) {
  header.cluster = cluster_id();
  header.generation = runtime_.env().rng.next() | 1;
  header.replaced_setting = map_setting_;
  stopped_at_ = {};
  idle_seconds_ = 0;
}

void LocalJournal::replace_id(store::JournalHeader& header, std::string id) {
  header.former.insert(header.former.begin(),
                       {.id = std::exchange(header.id, std::move(id)), .end = status().end});
  if (header.former.size() > store::JournalHeader::kFormerIdsMax) header.former.pop_back();
}

void LocalJournal::reset(const store::JournalHeader& header, uint64_t offset) {
  const Change change(*this);
  stored_->reset(header, offset);
  // All followers need a full sync now, so the commands counted so far no longer matter.
  if (header.unportable > 0) {
    stored_->set_note(store::JournalNote::unportable,
                      encode_fields(store::UnportableCommands{.count = header.unportable}));
  }
  trimming_ = {};
}

void LocalJournal::skip() {
  store::JournalHeader header = status().header;
  header.database.reset();
  reset(header, status().end + 1);
}

void LocalJournal::renew() {
  store::JournalHeader header = status().header;
  header.id = new_id();
  header.former.clear();
  header.database.reset();
  header.cluster = cluster_id();
  reset(header, status().end);
  runtime_.log().write(LogLevel::warning,
                       "the journal may lack writes, so it has the new id {}. Followers need a "
                       "full copy. A Quoris standby keeps its data until REPLICAOF with FORCE",
                       header.id);
}

void LocalJournal::promote(bool keeps_history) {
  store::JournalHeader header = status().header;
  if (const std::string missing = missing_data(); !missing.empty()) {
    runtime_.log().write(
        LogLevel::warning,
        "this site now takes writes, although it lacks data of its former source: {}", missing);
    keeps_history = false;
  }
  if (!keeps_history) return reset(new_header(), status().end);
  const Change change(*this);
  replace_id(header, new_id());
  begin_generation(header);
  header.is_following = false;
  header.database.reset();
  // The followers have the source's libraries, whose hash is unknown.
  header.functions = ~uint64_t{0};
  stored_->set_header(header);
}

// A standalone node applies a source's bytes in the change that stores them. A cluster may have
// stored more than it has applied.
void LocalJournal::promote_if_orphaned() {
  if (status().header.is_following && !has_source()) promote(runtime_.cluster() == nullptr);
}

bool LocalJournal::has_source() const {
  return runtime_.upstream().is_active() ||
         (runtime_.cluster() == nullptr && !runtime_.values().replicaof.host.empty());
}

void LocalJournal::resume(member::Continuity continuity) {
  using member::Continuity;
  const Change change(*this);
  trimming_ = {};
  idle_seconds_ = 0;
  if (continuity == Continuity::damaged) return has_source() ? stop() : stored_->remove();
  promote_if_orphaned();
  // A source's id names the same bytes, however many of them are lost here.
  if (!status().is_on() || status().header.is_following) return;
  // A deposed primary's bytes may differ from those that were served, so no offset stays valid.
  if (continuity == Continuity::lossy || status().header.cluster != cluster_id()) {
    if (!QUORIS_PLANTED("journal: a loss keeps the id")) renew();
  } else if (continuity == Continuity::restarted &&
             !QUORIS_PLANTED("journal: a restart keeps the id")) {
    store::JournalHeader header = status().header;
    replace_id(header, new_id());
    stored_->set_header(header);
  }
}

void LocalJournal::on_recovered() {
  using member::Continuity;
  store::Store& store = storage_.store();
  stored_.emplace(store, storage_.outbox(), store::kStandaloneJournalDb);
  if (store.find(store::kStandaloneJournalDb) != nullptr) {
    store.need_format(store::DataFormat::journal);
    // A new cluster merges the keys of its founders without journalling them.
    const bool is_void =
        runtime_.cluster() != nullptr || storage_.durability().recovered()->log.follows_repair;
    resume(is_void ? Continuity::damaged : Continuity::restarted);
    storage_.outbox().end_turn();
  }
  if (runtime_.cluster() != nullptr) {
    stored_.emplace(store, storage_.outbox(), runtime_.layout().records(PartitionIndex{0}));
    if (stored_->status().is_on() || !missing_data().empty())
      store.need_format(store::DataFormat::journal);
  }
  update_rendering();
}

void LocalJournal::on_takeover(PartitionIndex partition, member::Continuity continuity) {
  read_map();
  if (partition == PartitionIndex{0}) resume(continuity);
  if (continuity >= member::Continuity::lossy && raw(storage_.store().partitions()) > 1) {
    spools().drop(partition, true, runtime_.data_time_ms());
  }
  update_rendering();
}

// --- the cluster map ----------------------------------------------------------------------------

void LocalJournal::refresh() {
  if (!stored_) return;
  if (runtime_.cluster() != nullptr) read_map();
  if (is_on() && is_owner()) {
    promote_if_orphaned();
    if (runtime_.cluster() != nullptr) update_map();
  }
  update_rendering();
}

void LocalJournal::update_rendering() {
  const bool is_wanted = map_generation_ != 0 || status().header.generation != 0;
  if (std::exchange(is_rendering_, is_wanted) == is_wanted) return;
  const auto layout =
      runtime_.cluster() == nullptr ? std::nullopt : std::optional(runtime_.layout());
  storage_.outbox().set_text_listener(is_wanted ? this : nullptr, layout);
}

void LocalJournal::read_map() {
  const topology::ClusterMap& map = runtime_.cluster()->map();
  if (std::exchange(map_version_, map.version) == map.version) return;
  const std::optional<std::string_view> setting = map.get(topology::kJournalSetting);
  map_setting_ = setting.value_or("");
  is_on_in_map_ = setting && !setting->starts_with(kJournalOff);
  map_generation_ = map_setting_.starts_with(kJournalRendering)
                        ? parse_uint64(map_setting_.substr(kJournalRendering.size())).value_or(0)
                        : 0;
}

// Returns true once a failover can no longer undo the change that ended the header's generation.
bool LocalJournal::is_stop_committed() {
  const member::Replication& replication = *runtime_.replication();
  const member::Position now = replication.position(PartitionIndex{0});
  if (now.synced != stopped_at_.synced) stopped_at_ = now;
  return replication.is_committed(PartitionIndex{0}, stopped_at_) ||
         QUORIS_PLANTED("journal: the map shows an uncommitted stop");
}

void LocalJournal::update_map() {
  const bool agrees =
      status().header.generation == map_generation_ && status().is_on() == is_on_in_map_;
  if (agrees || is_proposing_ || !runtime_.gate().allows(GateAction::maintain)) return;
  if (status().header.generation == 0 && !is_stop_committed()) return;
  if (status().header.generation != 0 && status().header.replaced_setting != map_setting_) {
    // A deposed owner has changed the map, so other partitions may have stopped rendering.
    const Change change(*this);
    if (raw(storage_.store().partitions()) > 1) renew();
    store::JournalHeader header = status().header;
    begin_generation(header);
    stored_->set_header(header);
  }
  const uint64_t generation = status().header.generation;
  std::string value(generation != 0    ? kJournalRendering
                    : status().is_on() ? kJournalFollowing
                                       : kJournalOff);
  value += std::to_string(generation != 0 ? generation : runtime_.env().rng.next());
  is_proposing_ = true;
  runtime_.cluster()->propose(
      topology::GuardedSetting{
          .name = std::string(topology::kJournalSetting),
          .value = std::move(value),
          .guard = std::string(topology::kJournalSetting),
          .seen = map_setting_.empty() ? std::nullopt : std::optional(map_setting_)},
      [self = self_.ref()](const auto& /*result*/) {
        if (LocalJournal* const journal = self.get()) journal->is_proposing_ = false;
      });
}

// --- timers and reports -------------------------------------------------------------------------

void LocalJournal::on_second() {
  const bool has_obsolete_note = !status().is_on() && !has_source() &&
                                 storage_.store().has_needed(store::DataFormat::journal) &&
                                 !missing_data().empty();
  if (!status().is_on() && !has_obsolete_note) return;
  if (!is_owner() || !runtime_.gate().allows(GateAction::maintain)) return;
  if (runtime_.replication() != nullptr && !runtime_.replication()->may_maintain(PartitionIndex{0}))
    return;
  if (has_obsolete_note) {
    static_cast<void>(serve({.action = JournalRequest::Action::note_missing}));
    return storage_.outbox().end_turn();
  }
  trimming_.age();
  idle_seconds_ = runtime_.upstream().is_active() ? 0 : idle_seconds_ + 1;
  const int64_t ttl_s = runtime_.values().repl_backlog_ttl_s;
  if (const Change change(*this); ttl_s > 0 && idle_seconds_ > ttl_s && may_insert()) {
    stored_->remove();
    runtime_.log().write(
        LogLevel::notice,
        "removed the journal after {} seconds without a follower (repl-backlog-ttl)", ttl_s);
  } else {
    if (may_insert()) insert(journal_ping(runtime_.now_ms()));
    trim();
  }
  storage_.outbox().end_turn();
}

void LocalJournal::report_tables(TableSizes& tables) {
  constexpr uint64_t kBacklogMax = uint64_t{1} << 62;
  tables.add("journal_bytes", status().end - status().first,
             std::min(limits().backlog, kBacklogMax) + 2 * store::StoredJournal::kChunkBytes);
}

}  // namespace quoris::server
