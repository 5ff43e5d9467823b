#include "sites/jobs/snapshot_export.h"

#include <algorithm>
#include <optional>

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "command/export_errors.h"
#include "rdb/index_data.h"
#include "rdb/payload.h"
#include "rdb/value_writer.h"
#include "resp/refusals.h"
#include "routing/locked_exports.h"
#include "routing/remote_request.h"
#include "routing/spools/cuts.h"
#include "server/exec/exports/exports.h"
#include "server/runtime/runtime.h"
#include "server/settings/versions.h"

namespace quoris::server {

namespace {

// The sequencer is the primary of this partition.
constexpr PartitionIndex kPausedPartition{0};
// Attempts with a paused sequencer. Up to three are usual, because a running batch still commits.
constexpr uint32_t kPausesMax = 10;
constexpr uint64_t kRenewalUs = kExportIdleUs / 6;
constexpr uint64_t kLookUs = 4'000;     // at a sink that takes the file slowly
constexpr uint64_t kRetryUs = 200'000;  // after a failure
constexpr uint64_t kFailingUsMax = 30'000'000;

ExportAnswer export_answer_of(member::Outcome outcome, std::string_view reply) {
  if (outcome != member::Outcome::done) {
    return {.error = std::string(command::errors::kExportUnavailable)};
  }
  std::optional<ExportAnswer> answer = decode_fields<ExportAnswer>(reply);
  if (!answer) return {.error = std::string(command::errors::kNotKnownThere)};
  return *std::move(answer);
}

// The tiny limit makes the simulator take the path of a standby's full copy in every export.
bool may_lock_partitions() {
  return QUORIS_LIMIT("export: it begins as on a standby", true, false) &&
         !QUORIS_PLANTED("transactions: an export takes no locks");
}

void add_catalog(rdb::FileWriter& file, std::string_view catalog) {
  if (!catalog.empty()) file.add_field(rdb::kCatalogField, catalog);
}

}  // namespace

SnapshotExport::SnapshotExport(Runtime& runtime, Exports& exports, Sink& sink, Options options)
    : runtime_(runtime),
      exports_(exports),
      sink_(sink),
      options_(std::move(options)),
      file_(kRedisVersion),
      id_(runtime.env().rng.next()),
      renewed_us_(now_us()) {
  CopyCut* const cut = options_.cut ? options_.cut.get() : options_.pause.get();
  later(0, [this, cut] { cut != nullptr ? prepare_cut(*cut) : go_on(); });
}

SnapshotExport::~SnapshotExport() { runtime_.env().timers.cancel(timer_); }

uint64_t SnapshotExport::now_us() const { return runtime_.env().clock.monotonic_ns() / 1000; }

void SnapshotExport::later(uint64_t delay_us, std::function<void()> what) {
  runtime_.env().timers.cancel(timer_);
  timer_ = runtime_.env().timers.schedule(delay_us, std::move(what));
}

void SnapshotExport::go_on() {
  failing_since_us_.reset();
  step_when_ready();
}

void SnapshotExport::step_when_ready() {
  const Sink::Demand demand = sink_.demand();
  if (demand == Sink::Demand::cancel) return end("ERR the export was cancelled");
  keep_alive();
  if (demand == Sink::Demand::wait) return later(kLookUs, [this] { step_when_ready(); });
  step();
}

void SnapshotExport::retry(std::string_view error) {
  if (!failing_since_us_) failing_since_us_ = now_us();
  if (!resp::passes(error) || now_us() > *failing_since_us_ + kFailingUsMax) return end(error);
  later(kRetryUs, [this] { step_when_ready(); });
}

void SnapshotExport::end(std::string_view error) {
  error.empty() ? file_.end() : file_.fail(error);
  if (error.empty() || has_written_) sink_.write(file_.take());
  options_.cut.reset();
  options_.pause.reset();
  resume_sequencer();
  request(Action::end, one_per_primary());
  sink_.on_end(error);
}

void SnapshotExport::step() {
  if (has_version_) return unread_.empty() ? end() : read();
  if (has_snapshots_) {
    return request(Action::find_version, one_per_primary(),
                   [this](const Responses& responses) { on_versions(responses); });
  }
  if (!is_pausing_) return begin();
  if (++pauses_ > kPausesMax) return end(command::errors::kExportOvertaken);
  request(Action::pause, {kPausedPartition}, [this](const Responses& /*responses*/) { begin(); });
}

// --- beginning ----------------------------------------------------------------------------------

void SnapshotExport::begin() {
  ++attempt_;
  const uint16_t count = runtime_.replication() == nullptr ? 1 : runtime_.partitions();
  std::vector<PartitionIndex> partitions;
  partitions.reserve(count);
  for (uint16_t i = 0; i < count; ++i) partitions.push_back(PartitionIndex{i});
  const Action for_copy =
      options_.dialect == rdb::Dialect::valkey ? Action::begin_valkey_copy : Action::begin_copy;
  if (options_.cut && count > 1 && !runtime_.upstream().is_active()) return begin_at_cut(for_copy);
  if (!options_.cut && count > 1 && may_lock_partitions()) return begin_under_locks();
  request(options_.cut ? for_copy : Action::begin, partitions,
          [this](const Responses& responses) { on_begun(responses); });
}

void SnapshotExport::begin_under_locks() {
  RemoteRequestWriter writer(RemoteRequestKind::export_step, ForwardedCaller("", ""));
  writer.word(encode_fields(make_request(Action::begin)));
  const uint16_t count = runtime_.partitions();
  runtime_.replication()->requests().submit(
      {.connection = ~raw(options_.client),
       .partition = member::sequencer_of(count),
       .is_read = true,
       .content = writer.take()},
      [this, count, lifetime = std::weak_ptr(lifetime_)](member::Outcome outcome,
                                                         std::string&& reply) {
        if (lifetime.expired()) return;
        if (outcome != member::Outcome::done) reply.clear();
        Responses responses;
        for (ExportAnswer& answer : locked_export_answers(reply, count)) {
          responses.push_back({std::move(answer)});
        }
        later(0, [this, responses = std::move(responses)] { on_begun(responses); });
      });
}

void SnapshotExport::begin_at_cut(Action action) {
  take_cut(runtime_, make_request(action),
           [this, lifetime = std::weak_ptr(lifetime_)](Result<Cut> cut) {
             if (lifetime.expired()) return;
             if (!cut) return end(cut.error().message);
             point_ = {.id = cut->id, .offset = cut->offset, .db = cut->database};
             Responses responses;
             for (ExportAnswer& answer : cut->partitions) responses.push_back({std::move(answer)});
             on_begun(responses);
           });
}

void SnapshotExport::on_begun(const Responses& responses) {
  for (const Response& response : responses) {
    if (response.answer.error.empty()) continue;
    // Transactions must not wait for a partition that only the export needs.
    resume_sequencer();
    return options_.cut ? end(response.answer.error) : retry(response.answer.error);
  }
  // After a split, partition 0 has only some of the keys.
  if (runtime_.replication() != nullptr && responses.size() != runtime_.partitions())
    return go_on();
  if (std::ranges::any_of(responses, &Response::has_newer_batch)) {
    is_pausing_ = true;
    return go_on();
  }
  resume_sequencer();
  for (size_t i = 0; i < responses.size(); ++i) {
    for (const DbIndex db : responses[i].answer.databases) {
      unread_.emplace(db, static_cast<PartitionIndex>(i));
    }
  }
  has_snapshots_ = true;
  if (options_.cut) return finish_cut(responses);
  add_catalog(file_, responses.front().answer.keys);
  sink_.add_libraries(file_);
  options_.pause ? finish_pause() : go_on();
}

void SnapshotExport::finish_pause() {
  options_.pause->finish({}, [this](Result<CopyPoint> point) {
    later(0, [this, point = std::move(point)] {
      options_.pause.reset();
      point ? go_on() : end("TRYAGAIN " + point.error().message);
    });
  });
}

void SnapshotExport::prepare_cut(CopyCut& cut) {
  cut.prepare([this](Status status) {
    later(0, [this, status = std::move(status)] {
      status ? go_on() : end("ERR " + status.error().message);
    });
  });
}

void SnapshotExport::finish_cut(const Responses& responses) {
  for (const Response& response : responses) {
    if (!FieldReader(response.answer.keys).get(notes_.emplace_back())) {
      return end(command::errors::kNotKnownThere);
    }
  }
  const std::string catalog =
      responses.front().answer.keys.substr(encode_fields(notes_.front()).size());
  add_catalog(file_, catalog);
  point_.has_indexes = !catalog.empty();
  if (!point_.id.empty()) return on_cut(point_);
  options_.cut->finish(notes_, [this](Result<CopyPoint> point) {
    if (point) point->has_indexes = point_.has_indexes;
    later(0, [this, point = std::move(point)] { on_cut(point); });
  });
}

void SnapshotExport::on_cut(const Result<CopyPoint>& point) {
  if (!point) return end("ERR " + point.error().message);
  options_.cut.reset();
  file_.add_field("repl-stream-db", std::to_string(raw(point->db)));
  file_.add_field("repl-id", point->id);
  file_.add_field("repl-offset", std::to_string(point->offset));
  for (const std::string& code : notes_.front().libraries) file_.add_library(code);
  notes_.clear();
  sink_.on_cut(*point);
  go_on();
}

void SnapshotExport::resume_sequencer() {
  if (std::exchange(is_pausing_, false)) request(Action::resume, {kPausedPartition});
}

// --- reading ------------------------------------------------------------------------------------

void SnapshotExport::on_versions(const Responses& responses) {
  uint64_t version = rdb::kVersionWritten;
  for (const Response& response : responses) {
    const ExportAnswer& answer = response.answer;
    if (!answer.error.empty()) return retry(answer.error);
    if (!answer.is_last_page) return go_on();
    version = std::max(version, parse_uint64(answer.keys).value_or(rdb::kVersionOfRedis88));
  }
  if (rdb::is_valkey(options_.dialect) && version > rdb::version_for(rdb::ValueType::hash_timed)) {
    return end(
        "ERR Valkey can't load a stream with idempotent producers (XADD IDMP, XCFGSET). Drain and "
        "delete such streams first");
  }
  file_.set_rdb_version(static_cast<unsigned>(std::min<uint64_t>(version, rdb::kVersionOfRedis88)),
                        options_.dialect);
  has_version_ = true;
  go_on();
}

void SnapshotExport::read() {
  request(Action::read, {unread_.begin()->second},
          [this](const Responses& responses) { on_page(responses.front().answer); });
}

void SnapshotExport::on_page(const ExportAnswer& answer) {
  if (!answer.error.empty()) return retry(answer.error);
  file_.add_encoded(unread_.begin()->first, answer.keys);
  has_written_ = true;
  sink_.write(file_.take());
  ++page_;
  if (answer.is_last_page) {
    unread_.erase(unread_.begin());
    page_ = 0;
  }
  go_on();
}

void SnapshotExport::keep_alive() {
  if (now_us() < renewed_us_ + kRenewalUs) return;
  renewed_us_ = now_us();
  if (has_snapshots_) sink_.heartbeat();
  request(Action::keep_alive, one_per_primary());
}

// --- requests -----------------------------------------------------------------------------------

std::vector<PartitionIndex> SnapshotExport::one_per_primary() {
  if (runtime_.replication() == nullptr) return {PartitionIndex{0}};
  std::set<NodeNumber> primaries;
  std::vector<PartitionIndex> partitions;
  for (uint16_t i = 0; i < runtime_.partitions(); ++i) {
    const NodeNumber primary = runtime_.cluster()->map().partitions[i].primary.node;
    if (primaries.insert(primary).second) partitions.push_back(PartitionIndex{i});
  }
  return partitions;
}

ExportRequest SnapshotExport::make_request(Action action) const {
  ExportRequest request{.action = action,
                        .id = id_,
                        .attempt = attempt_,
                        .database = unread_.empty() ? DbIndex{0} : unread_.begin()->first,
                        .page = page_};
  if (request.is_begin()) request.page = raw(options_.dialect);
  return request;
}

void SnapshotExport::request(Action action, const std::vector<PartitionIndex>& partitions,
                             std::function<void(const Responses&)> ended) {
  struct Round {
    Responses responses;
    size_t open = 0;
    std::function<void(const Responses&)> ended;
  };

  // The callbacks of all requests share the round.
  const auto round = std::make_shared<Round>(Round{.responses = Responses(partitions.size()),
                                                   .open = partitions.size(),
                                                   .ended = std::move(ended)});
  const ExportRequest request = make_request(action);
  for (size_t i = 0; i < partitions.size(); ++i) {
    submit(request, partitions[i], [this, round, i](Response&& response) {
      round->responses[i] = std::move(response);
      if (--round->open == 0 && round->ended) later(0, [round] { round->ended(round->responses); });
    });
  }
}

// Responses arrive in later turns, so all requests of a round name the same batch.
void SnapshotExport::submit(const ExportRequest& request, PartitionIndex partition,
                            std::function<void(Response&&)> ended) {
  if (runtime_.replication() == nullptr) {
    return ended({.answer = exports_.serve(partition, request)});
  }
  RemoteRequestWriter writer(RemoteRequestKind::export_step, ForwardedCaller("", ""));
  writer.word(encode_fields(request));
  std::string content = writer.take();
  member::Requests& requests = runtime_.replication()->requests();
  if (request.is_begin()) add_known_batch(content, requests.newest_committed());
  requests.submit({.connection = ~raw(options_.client),
                   .partition = partition,
                   .is_read = true,
                   .content = std::move(content)},
                  [&requests, lifetime = std::weak_ptr(lifetime_), ended = std::move(ended)](
                      member::Outcome outcome, const std::string& reply) {
                    if (lifetime.expired()) return;
                    const auto newer = newer_batch_in(reply);
                    if (!newer) return ended({.answer = export_answer_of(outcome, reply)});
                    requests.note_committed(*newer);
                    ended({.has_newer_batch = true});
                  });
}

}  // namespace quoris::server
