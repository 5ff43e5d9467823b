#include "sites/followers/follower.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/host_port.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "resp/link_frames.h"
#include "routing/client_address.h"
#include "server/connection/connections.h"
#include "server/exec/rights/rights.h"
#include "server/runtime/runtime.h"
#include "sites/followers/full_copies.h"
#include "sites/followers/full_copy.h"
#include "sites/followers/journal_callback.h"

namespace quoris::server {

namespace {

constexpr uint64_t kFollowerPollUs = 1'000;
constexpr uint64_t kFollowerRetryUs = 50'000;
// About what a socket takes in one turn. The read blocks the event loop.
constexpr uint64_t kFollowerFileReadBytes = uint64_t{4} << 20;
// Longer than a failover. After that the follower should try another node.
constexpr uint64_t kFollowerOutageNs = 10 * kNsPerSecond;

std::string_view reason_not_to_serve(JournalOutcome outcome) {
  if (outcome == JournalOutcome::unsupported) return "this node does not replicate data yet";
  if (outcome == JournalOutcome::unavailable) return "the journal is unavailable";
  if (outcome == JournalOutcome::trimmed) {
    return "the backlog lacks its offset, so it needs a full sync. Unless a node has logged that a "
           "write could not be journalled, raise repl-backlog-size or repl-backlog-disk-size";
  }
  return "the journal has been reset, or this server is not in sync with its own source";
}

std::string missing_line(const FullCopy& copy) {
  constexpr size_t kCauseBytesMax = 200;
  if (copy.missing_data().empty()) return {};
  return "+MISSING " + quote_for_display(copy.missing_data().substr(0, kCauseBytesMax)) + "\r\n";
}

// A restart gives the journal a new id. A site that is handing over hides it, because a target that
// adopted it would refuse to take over under the handover id.
const std::string& announced_id(Runtime& runtime, const store::JournalStatus& journal) {
  const std::optional<SourceSetting>& source = runtime.upstream().source;
  const bool is_handing_over =
      source && !journal.header.is_following && journal.continues(source->handover_id, journal.end);
  return is_handing_over && !QUORIS_PLANTED("roles: a restart changes the id during a handover")
             ? source->handover_id
             : journal.header.id;
}

}  // namespace

std::string source_identity(const member::Member* cluster, const Session& session) {
  constexpr size_t kOthersMax = 31;
  std::string own = "QUORIS";
  if (cluster == nullptr || !cluster->is_member()) return own;
  const topology::ClientDirectory directory = directory_for(*cluster, session);
  std::string others;
  size_t count = 0;
  for (const topology::Member& member : cluster->map().members) {
    const uint16_t port = directory.master_port(member);
    const bool is_own = member.number == cluster->number();
    if (port == 0 || (!is_own && ++count > kOthersMax)) continue;
    (is_own ? own : others) += ' ' + client_address(member, port);
  }
  return own + others;
}

Follower::Follower(const Parts& parts, Session& session, FollowerHandshake handshake)
    : parts_(parts),
      session_(session),
      handshake_(std::move(handshake)),
      heard_ns_(now_ns()),
      sent_ns_(heard_ns_) {
  if (!handshake_.host.empty()) return;
  const Result<HostPort> peer = parse_host_port(session.address());
  handshake_.host = peer ? peer->host : "localhost";
}

Follower::~Follower() { parts_.runtime.env().timers.cancel(timer_); }

// --- PSYNC --------------------------------------------------------------------------------------

void Follower::start(std::string_view id, int64_t next_byte) {
  constexpr size_t kIdBytes = 40;
  if (id.size() != kIdBytes || next_byte < 1) {
    if (id != "?") ++parts_.stats.refused_partial_syncs;
    return request_full_sync();
  }
  offset_ = static_cast<uint64_t>(next_byte) - 1;
  parts_.journal.submit({.action = JournalRequest::Action::read,
                         .id = std::string(id),
                         .offset = offset_,
                         .bytes_max = buffer_bytes_,
                         .is_follower = true},
                        journal_callback(self_, &Follower::on_resume));
}

void Follower::on_resume(const JournalAnswer& answer) {
  if (answer.outcome == JournalOutcome::mismatch || answer.outcome == JournalOutcome::trimmed) {
    ++parts_.stats.refused_partial_syncs;
    return request_full_sync();
  }
  if (!answer.is_done()) return close(reason_not_to_serve(answer.outcome));
  ++parts_.stats.partial_syncs;
  parts_.runtime.log().write(LogLevel::notice, "follower {} resumes at offset {}", name(), offset_);
  id_ = announced_id(parts_.runtime, answer.status);
  send(handshake_.knows_psync2 ? fmt::format("+CONTINUE {}\r\n", id_) : "+CONTINUE\r\n");
  phase_ = Phase::streaming;
  send_users();
  on_journal(answer);
}

void Follower::request_full_sync() {
  parts_.journal.submit({.action = JournalRequest::Action::start, .is_follower = true},
                        journal_callback(self_, &Follower::on_started));
}

void Follower::on_started(const JournalAnswer& answer) {
  if (!answer.is_done()) return close(reason_not_to_serve(answer.outcome));
  id_ = answer.status.header.id;
  if (id_ != announced_id(parts_.runtime, answer.status)) return close("FAILOVER is in progress");
  phase_ = Phase::awaiting_copy;
  advance();
}

// The reply waits for the complete file, so that it can still be an error.
void Follower::await_copy() {
  // Quoris announces a version of Valkey as well.
  const auto dialect = handshake_.identity.empty() ? handshake_.own_dialect : std::nullopt;
  if (copy_ == nullptr) {
    copy_ = parts_.copies.acquire(session_.id(), id_, dialect.value_or(rdb::Dialect::redis));
  }
  if (copy_ == nullptr) return advance_after(kFollowerRetryUs);
  if (!copy_->is_ready()) return;
  id_ = copy_->point().id;
  offset_ = copy_->point().offset;
  ++parts_.stats.full_syncs;
  parts_.runtime.log().write(LogLevel::notice,
                             "follower {} gets a full sync of {} bytes at offset {}", name(),
                             copy_->snapshot().size(), offset_);
  send(fmt::format("+FULLRESYNC {} {}\r\n{}${}\r\n", id_, offset_,
                   handshake_.knows_missing_line ? missing_line(*copy_) : "",
                   copy_->snapshot().size()));
  phase_ = Phase::sending_snapshot;
  advance_after(0);
}

// --- sending ------------------------------------------------------------------------------------

void Follower::advance_after(uint64_t delay_us) {
  if (timer_ != TimerId{0}) return;
  timer_ = parts_.runtime.env().timers.schedule(delay_us, [this] {
    timer_ = TimerId{0};
    advance();
  });
}

void Follower::on_copy_progress() {
  if (copy_ != nullptr) advance_after(0);
}

void Follower::advance() {
  if (is_closing() || is_reading_) return;
  if (copy_ != nullptr && !copy_->error().empty())
    return close("the full sync failed: " + copy_->error());
  if (phase_ == Phase::awaiting_copy) return await_copy();
  if (room() < kBufferBytesMin / 2) {
    return advance_after(now_ns() < sent_ns_ + kNsPerSecond ? kFollowerPollUs : kFollowerRetryUs);
  }
  if (phase_ == Phase::sending_snapshot) return send_snapshot();
  copy_ != nullptr ? send_tail() : read_journal();
}

void Follower::send_snapshot() {
  heard_ns_ = now_ns();  // a follower sends nothing while it receives the file
  snapshot_sent_ += send_file(copy_->snapshot(), snapshot_sent_);
  if (snapshot_sent_ == copy_->snapshot().size()) phase_ = Phase::streaming;
  send_users();
}

void Follower::send_tail() {
  const uint64_t sent = offset_ - copy_->point().offset;
  if (sent < copy_->tail().size()) {
    offset_ += send_file(copy_->tail(), sent);
    return;
  }
  // Until its first ACK the follower may be loading, and only its socket takes the bytes.
  if (copy_->is_tail_growing() && !has_acknowledged_) return;
  copy_.reset();
  read_journal();
}

void Follower::read_journal() {
  is_reading_ = true;
  parts_.journal.await({.action = JournalRequest::Action::read,
                        .id = id_,
                        .offset = offset_,
                        .bytes_max = room(),
                        .is_follower = true},
                       journal_callback(self_, &Follower::on_journal));
}

void Follower::on_journal(const JournalAnswer& answer) {
  is_reading_ = false;
  if (answer.outcome == JournalOutcome::unavailable) {
    if (unavailable_since_ns_ == 0) unavailable_since_ns_ = now_ns();
    if (now_ns() < unavailable_since_ns_ + kFollowerOutageNs)
      return advance_after(kFollowerRetryUs);
  }
  unavailable_since_ns_ = 0;
  if (!answer.is_done()) return close(reason_not_to_serve(answer.outcome));
  if (announced_id(parts_.runtime, answer.status) != id_)
    return close("it must reconnect to learn the new replication id");
  offset_ += answer.bytes.size();
  send(answer.bytes);
  // A read under a former id returns at once.
  if (answer.bytes.empty() && answer.status.header.id != id_)
    return advance_after(kFollowerRetryUs);
  advance();
}

size_t Follower::room() const {
  return buffer_bytes_ - std::min(buffer_bytes_, session_.output_memory());
}

size_t Follower::send_file(persistence::SpillFile& file, uint64_t offset) {
  advance_after(0);
  copy_->last_read_ns = now_ns();
  std::string bytes;
  const Status read = file.read(
      offset, std::min<uint64_t>({room(), file.size() - offset, kFollowerFileReadBytes}), bytes);
  if (!read) copy_->fail(read.error().message);
  send(bytes);
  return bytes.size();
}

void Follower::send_changed_users() {
  if (handshake_.takes_frames && room() > 0) send_users();
}

void Follower::send_users() {
  const uint64_t version = parts_.rights.version();
  if (!handshake_.takes_frames || phase_ != Phase::streaming || sent_users_ == version) return;
  // Without a lease, this node may have users that the cluster has deleted.
  const member::Member* const cluster = parts_.runtime.cluster();
  if (is_closing() || (cluster != nullptr && !cluster->has_lease())) return;
  sent_users_ = version;
  resp::SourceUsers users = parts_.rights.for_follower(session_.bound_by);
  if (!handshake_.takes_revocations) users.revocations.reset();
  session_.out().append(resp::users_frame(users));
  parts_.connections.replies().mark(session_);
}

void Follower::send(std::string_view bytes) {
  if (bytes.empty() || is_closing()) return;
  if (handshake_.takes_frames && phase_ == Phase::streaming) {
    send_users();
    session_.out().append(resp::stream_frame_header(bytes.size()));
  }
  sent_ns_ = now_ns();
  parts_.stats.output_bytes += bytes.size();
  // A block is freed only as a whole, and a slow link must make room within repl-timeout.
  constexpr size_t kBlockBytes = kBufferBytesMin / 4;
  for (size_t at = 0; at < bytes.size(); at += kBlockBytes) {
    session_.out().append(bytes.substr(at, kBlockBytes));
  }
  parts_.connections.replies().mark(session_);
}

// --- liveness -----------------------------------------------------------------------------------

void Follower::acknowledge(uint64_t offset) {
  // Some tools acknowledge offset 0 while they load.
  if (phase_ != Phase::streaming || (copy_ != nullptr && offset < copy_->point().offset)) return;
  acknowledged_ = std::max(acknowledged_, std::min(offset, offset_));
  if (copy_ != nullptr && !has_acknowledged_ && handshake_.port != 0 &&
      handshake_.identity.empty() &&
      (parts_.journal.last_status().header.unportable > 0 || copy_->point().has_indexes)) {
    parts_.journal.submit({.action = JournalRequest::Action::note_full_sync,
                           .id = id_,
                           .offset = copy_->point().offset,
                           .bytes = name()},
                          {});
  }
  has_acknowledged_ = true;
  heard_ns_ = now_ns();
  if (copy_ == nullptr) return;
  copy_->was_loaded = true;
  advance_after(0);
}

// Only a handshake tells the members' addresses. A full sync or a switchover is not interrupted.
void Follower::check_addresses() {
  const member::Member* const cluster = parts_.runtime.cluster();
  if (cluster == nullptr || handshake_.identity.empty() || !has_acknowledged_ || copy_ != nullptr ||
      is_closing() || parts_.runtime.is_paused() || parts_.runtime.is_stopping()) {
    return;
  }
  if (std::exchange(checked_map_, cluster->map().version) == cluster->map().version ||
      source_identity(cluster, session_) == handshake_.identity) {
    return;
  }
  parts_.runtime.log().write(
      LogLevel::notice,
      "closing follower {}, so that it reconnects and learns the members' new addresses", name());
  session_.close_after_reply();
}

void Follower::tick(size_t buffer_bytes) {
  check_addresses();
  send_changed_users();
  buffer_bytes_ = std::max(buffer_bytes, kBufferBytesMin);
  const bool awaits_reply = phase_ < Phase::sending_snapshot && !is_closing();
  if (awaits_reply && now_ns() >= sent_ns_ + kNsPerSecond) send("\n");
  // Any input counts, because a follower sends only newlines while it loads.
  const bool has_input =
      std::exchange(last_input_ms_, session_.last_active_ms) != session_.last_active_ms;
  if (awaits_reply || has_input) heard_ns_ = now_ns();
  const auto timeout_s = static_cast<uint64_t>(parts_.runtime.values().repl_timeout_s);
  if ((now_ns() - heard_ns_) / kNsPerSecond <= timeout_s) return;
  close("it has been silent for longer than repl-timeout");
  session_.close_now();
}

void Follower::close(std::string_view reason) {
  copy_.reset();
  if (is_closing()) return;
  parts_.runtime.log().write(LogLevel::warning, "closing follower {}: {}", name(), reason);
  // With any other code, Redis would take PSYNC for unknown, and forget its offset.
  if (phase_ < Phase::sending_snapshot) send(fmt::format("-NOMASTERLINK {}\r\n", reason));
  session_.close_after_reply();
}

bool Follower::is_closing() const { return session_.is_leaving(); }

FollowerStatus Follower::status() const {
  using enum FollowerStatus::State;
  const member::Member* const cluster = parts_.runtime.cluster();
  FollowerStatus status{.host = handshake_.host,
                        .port = handshake_.port,
                        .acknowledged = acknowledged_,
                        .silent_s = (now_ns() - heard_ns_) / kNsPerSecond,
                        .node = cluster == nullptr ? NodeNumber{0} : cluster->number(),
                        .name = handshake_.name};
  if (phase_ >= Phase::sending_snapshot)
    status.state = phase_ == Phase::streaming ? online : send_bulk;
  return status;
}

std::string Follower::name() const {
  if (handshake_.port == 0) return std::string(session_.address());
  return format_host_port({.host = handshake_.host, .port = handshake_.port});
}

uint64_t Follower::now_ns() const { return parts_.runtime.env().clock.monotonic_ns(); }

}  // namespace quoris::server
