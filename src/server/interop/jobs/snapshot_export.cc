#include "server/interop/jobs/snapshot_export.h"

#include <algorithm>
#include <optional>

#include "base/field_codec.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "command/export_errors.h"
#include "rdb/payload.h"
#include "server/connection/session.h"
#include "server/exec/exports/exports.h"
#include "server/routing/remote_request.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// The sequencer is the primary of this partition.
constexpr PartitionIndex kPausedPartition{0};
// Attempts with a paused sequencer. Up to three are usual, because a running batch still commits.
constexpr uint32_t kPausesMax = 10;
constexpr uint64_t kRenewalUs = kExportIdleUs / 6;

ExportAnswer export_answer_of(member::Outcome outcome, std::string_view reply) {
  if (outcome != member::Outcome::done) {
    return {.error = std::string(command::errors::kExportUnavailable)};
  }
  std::optional<ExportAnswer> answer = decode_fields<ExportAnswer>(reply);
  if (!answer) return {.error = std::string(command::errors::kNotKnownThere)};
  return *std::move(answer);
}

}  // namespace

SnapshotExport::SnapshotExport(Runtime& runtime, Connections& connections, Exports& exports,
                               Session& session)
    : SnapshotSender(runtime, connections, session),
      exports_(exports),
      id_(runtime.env().rng.next()),
      connection_(~raw(session.id())),
      renewed_us_(now_us()) {}

void SnapshotExport::step() {
  if (has_version_) return unread_.empty() ? end() : read();
  if (has_snapshots_) {
    return request(Action::find_version, one_per_primary(),
                   [this](const Responses& responses) { on_versions(responses); });
  }
  if (!is_pausing_) return begin();
  if (++pauses_ > kPausesMax) return fail(command::errors::kExportOvertaken);
  request(Action::pause, {kPausedPartition}, [this](const Responses& /*responses*/) { begin(); });
}

// --- beginning ----------------------------------------------------------------------------------

void SnapshotExport::begin() {
  ++attempt_;
  const uint16_t count = runtime().replication() == nullptr ? 1 : runtime().partitions();
  std::vector<PartitionIndex> partitions;
  for (uint16_t i = 0; i < count; ++i) partitions.push_back(PartitionIndex{i});
  request(Action::begin, partitions, [this](const Responses& responses) { on_begun(responses); });
}

void SnapshotExport::on_begun(const Responses& responses) {
  for (const Response& response : responses) {
    if (response.answer.error.empty()) continue;
    // Transactions must not wait for a partition that only the export needs.
    resume_sequencer();
    return retry(response.answer.error);
  }
  // After a split, partition 0 has only some of the keys.
  if (runtime().replication() != nullptr && responses.size() != runtime().partitions())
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
    // For an older primary, this node's own replicas are the best evidence.
    // Any other error with this code comes again with the first page.
    const bool is_older = answer.error.starts_with("ERR ");
    if (!is_older && !answer.error.empty()) return retry(answer.error);
    if (!is_older && !answer.is_last_page) return go_on();
    version = std::max(version, parse_uint64(answer.keys).value_or(exports_.version_bound()));
  }
  file().set_rdb_version(static_cast<unsigned>(std::min<uint64_t>(version, rdb::kNewestOfRedis)));
  has_version_ = true;
  go_on();
}

void SnapshotExport::read() {
  request(Action::read, {unread_.begin()->second},
          [this](const Responses& responses) { on_page(responses.front().answer); });
}

void SnapshotExport::on_page(const ExportAnswer& answer) {
  if (!answer.error.empty()) return retry(answer.error);
  file().add_encoded(unread_.begin()->first, answer.keys);
  flush();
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
  if (has_snapshots_) send_heartbeat();
  request(Action::keep_alive, one_per_primary());
}

void SnapshotExport::release() {
  resume_sequencer();
  request(Action::end, one_per_primary());
}

// --- requests -----------------------------------------------------------------------------------

std::vector<PartitionIndex> SnapshotExport::one_per_primary() {
  if (runtime().replication() == nullptr) return {PartitionIndex{0}};
  std::set<NodeNumber> primaries;
  std::vector<PartitionIndex> partitions;
  for (uint16_t i = 0; i < runtime().partitions(); ++i) {
    const NodeNumber primary = runtime().cluster()->map().partitions[i].primary.node;
    if (primaries.insert(primary).second) partitions.push_back(PartitionIndex{i});
  }
  return partitions;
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
  const ExportRequest request{.action = action,
                              .id = id_,
                              .attempt = attempt_,
                              .database = unread_.empty() ? DbIndex{0} : unread_.begin()->first,
                              .page = page_};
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
  if (runtime().replication() == nullptr) {
    return ended({.answer = exports_.serve(partition, request)});
  }
  RemoteRequestWriter writer(RemoteRequestKind::export_step, ForwardedCaller("", ""));
  writer.word(encode_fields(request));
  std::string content = writer.take();
  member::Requests& requests = runtime().replication()->requests();
  if (request.action == Action::begin) add_known_batch(content, requests.newest_committed());
  requests.submit({.connection = connection_,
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
