#include "switchover/diverged_tail.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/conditions/table.h"
#include "base/planted.h"
#include "base/units.h"
#include "persistence/paths.h"
#include "sites/journal/journal_client.h"
#include "switchover/parts.h"

namespace quoris::server {

namespace {

constexpr std::string_view kTailSelect = "*2\r\n$6\r\nSELECT\r\n";
constexpr std::string_view kTailPing = "*2\r\n$4\r\nPING\r\n";
constexpr uint64_t kTailWindowBytes = uint64_t{256} << 10;
constexpr uint64_t kTailOverlapBytes = 64;  // longer than any SELECT or PING
constexpr uint64_t kTailRetryNs = 5 * kNsPerSecond;
constexpr int kTailProbesMax = 5;
constexpr int kExactTailProbesMax = 60;  // because giving up stops the link

// Returns the command of two one-line words with which `text` begins, or nothing if it is cut off.
std::string_view two_word_command(std::string_view text) {
  constexpr int kLines = 5;
  size_t size = 0;
  for (int i = 0; i < kLines; ++i) {
    const size_t end = text.find('\n', size);
    if (end == std::string_view::npos) return {};
    size = end + 1;
  }
  return text.substr(0, size);
}

std::optional<uint64_t> common_history_end(const store::JournalStatus& own, const PeerState& peer) {
  std::vector<store::FormerJournalId> ids = own.header.former;
  ids.insert(ids.begin(), {.id = own.header.id, .end = own.end});
  for (const store::FormerJournalId& one : ids) {
    if (one.id == peer.id) return one.end;
    const auto found = std::ranges::find(peer.former_ids, one.id, &store::FormerJournalId::id);
    if (found != peer.former_ids.end()) return std::min(one.end, found->end);
  }
  return std::nullopt;
}

}  // namespace

DivergedTail::DivergedTail(SwitchoverParts& node, SourceSetting source, HistoryQuestion question)
    : node_(node), source_(std::move(source)), question_(std::move(question)) {
  if (node.storage.durability().directory() == nullptr) stage_ = Stage::done;
}

std::string DivergedTail::path_of(std::string_view name) const {
  return persistence::join(node_.storage.durability().directory()->path(), name);
}

HistoryVerdict DivergedTail::advance() {
  if (is_busy_ || node_.runtime.env().clock.monotonic_ns() < retry_ns_)
    return HistoryVerdict::pending;
  if (stage_ == Stage::status) {
    ask({}, &DivergedTail::on_status);
  } else if (stage_ == Stage::probe) {
    locate();
  } else if (stage_ == Stage::database) {
    look_back();
  } else if (stage_ == Stage::copy && position_ < status_.end) {
    read(position_, status_.end, &DivergedTail::on_bytes);
  } else if (stage_ == Stage::copy) {
    commit();
  }
  if (stage_ == Stage::refused) return HistoryVerdict::keep;
  return stage_ == Stage::done ? HistoryVerdict::discard : HistoryVerdict::pending;
}

void DivergedTail::ask(JournalRequest request, Handler handler) {
  is_busy_ = true;
  node_.journal.submit(std::move(request), [self = self_.ref(), handler](JournalAnswer&& answer) {
    DivergedTail* const tail = self.get();
    if (tail == nullptr) return;
    tail->is_busy_ = false;
    if (answer.outcome != JournalOutcome::unavailable) (tail->*handler)(answer);
  });
}

void DivergedTail::read(uint64_t from, uint64_t to, Handler handler) {
  ask({.action = JournalRequest::Action::read,
       .id = status_.header.id,
       .offset = from,
       .bytes_max = std::min(to - from, kJournalReadBytesMax)},
      handler);
}

void DivergedTail::on_status(const JournalAnswer& answer) {
  status_ = answer.status;
  stage_ = question_.must_be_exact ? Stage::refused : Stage::done;
  if (status_.is_on()) stage_ = Stage::probe;
  written_ = 0;
  is_exact_ = true;
  pending_.clear();
  select_.clear();
}

void DivergedTail::locate() {
  if (!probe_) probe_.emplace(node_.runtime, source_.address, false);
  const std::optional<PeerState> peer = probe_->state();
  if (!peer) return;
  probe_.reset();
  const std::optional<uint64_t> common = common_history_end(status_, *peer);
  // A source that is restarting doesn't show its ids yet.
  const bool is_conclusive = peer->contact == PeerState::Contact::answered &&
                             (common || peer->id.empty() || peer->id == question_.offered_id);
  if (!is_conclusive &&
      ++probes_ < (question_.must_be_exact ? kExactTailProbesMax : kTailProbesMax)) {
    retry_ns_ = node_.runtime.env().clock.monotonic_ns() + kNsPerSecond;
    return;
  }
  if (!common) return copy_retained();
  start_ = position_ = window_ = *common;
  stage_ = start_ == status_.end ? Stage::done : Stage::database;
}

// Parses ever longer windows that end at the tail. The first write after a PING selects its
// database, so this ends within a second's worth of writes.
void DivergedTail::look_back() {
  if (position_ == start_) {
    const uint64_t length = std::max(kTailWindowBytes, 2 * (start_ - window_));
    const uint64_t lowest = window_ > status_.first ? status_.first : 0;
    position_ = window_ = std::max(lowest, start_ - std::min(start_, length));
    scanner_ = {};
    knows_database_ = false;
  }
  read(position_, start_, &DivergedTail::on_earlier_bytes);
}

void DivergedTail::on_earlier_bytes(const JournalAnswer& answer) {
  using Found = store::CommandScanner::Found;
  std::string_view bytes = std::string_view(answer.bytes).substr(0, start_ - position_);
  position_ += bytes.size();
  while (!bytes.empty()) {
    const Found found = scanner_.next(bytes);
    if (found == Found::garbage) knows_database_ = false;  // the window began inside a value
    const std::string_view number = scanner_.argument();
    const bool is_select = scanner_.name() == "SELECT";
    if (found != Found::command || number.empty() || !(is_select || scanner_.name() == "PING"))
      continue;
    knows_database_ = true;
    select_ = is_select ? fmt::format("{}${}\r\n{}\r\n", kTailSelect, number.size(), number) : "";
  }
  if (!answer.bytes.empty() && position_ < start_) return;
  const bool is_found = knows_database_ && position_ == start_ && scanner_.is_between_commands();
  if (!is_found) select_.clear();
  position_ = start_;
  if (is_found || answer.bytes.empty() || window_ == 0) stage_ = Stage::copy;
}

void DivergedTail::copy_retained() {
  if (question_.must_be_exact && !QUORIS_PLANTED("roles: a fail-back saves only some writes")) {
    if (written_ > 0) static_cast<void>(node_.runtime.env().disk.remove(temporary_));
    stage_ = Stage::refused;
    return;
  }
  is_exact_ = false;
  start_ = position_ = status_.first;
  written_ = 0;
  pending_.clear();
  select_.clear();
  stage_ = Stage::copy;
}

void DivergedTail::on_bytes(const JournalAnswer& answer) {
  if (answer.outcome == JournalOutcome::trimmed) {
    status_.first = answer.status.first;
    return copy_retained();
  }
  if (!answer.is_done()) return on_status(answer);
  position_ += answer.bytes.size();
  pending_ += answer.bytes;
  if (written_ == 0) {
    // The file begins with a write, and the retained bytes may begin inside a command.
    std::string_view rest = pending_;
    while (rest.starts_with(kTailPing) && !two_word_command(rest).empty()) {
      rest.remove_prefix(two_word_command(rest).size());
    }
    const size_t last = rest.size() - std::min<size_t>(rest.size(), kTailSelect.size());
    if (!is_exact_) rest.remove_prefix(std::min(rest.find(kTailSelect), last));
    pending_ = std::string(rest);
    const bool is_cut_off = pending_.size() < kTailOverlapBytes && position_ < status_.end;
    if (pending_.empty() || is_cut_off || !(is_exact_ || pending_.starts_with(kTailSelect))) return;
    pending_.insert(0, select_);
    temporary_ =
        path_of(fmt::format("quoris.diverged-{}.tmp", node_.runtime.env().rng.below(UINT64_MAX)));
  }
  const uint64_t offset = std::exchange(written_, written_ + pending_.size());
  run_job(
      [&disk = node_.runtime.env().disk, path = temporary_, offset,
       bytes = std::exchange(pending_, {})]() -> Status {
        const auto file = disk.open(path, offset == 0 ? Disk::Open::create : Disk::Open::write);
        if (!file) return file.error();
        const Status written = (*file)->write_at(offset, std::array<std::string_view, 1>{bytes});
        return written ? (*file)->sync() : written;
      },
      [] {});
}

void DivergedTail::commit() {
  if (written_ == 0) {
    stage_ = Stage::done;
    return;
  }
  // The id may come from another server.
  std::string id = status_.header.id.substr(0, 8);
  std::ranges::replace(id, '/', '_');
  const std::string path = path_of(
      fmt::format("{}{}-{}{}.aof", kDivergedTailPrefix, id, start_, is_exact_ ? "" : "-inexact"));
  run_job(
      [&disk = node_.runtime.env().disk, from = temporary_, path,
       directory = node_.storage.durability().directory()->path()] {
        const Status renamed = disk.rename(from, path);
        return renamed ? disk.sync_directory(directory) : renamed;
      },
      [this, path] {
        stage_ = Stage::done;
        node_.runtime.conditions().raise(Condition::writes_set_aside);
        node_.runtime.log().write(
            LogLevel::warning,
            "the full sync from {} discards writes that only this site has. {} saved in {} ({} "
            "bytes). Review that file, and then delete it",
            format_host_port(source_.address),
            is_exact_ ? "They are"
                      : "Their start is unknown or gone, so the most recent writes are",
            path, written_);
      });
}

void DivergedTail::run_job(std::function<Status()> job, std::function<void()> then) {
  is_busy_ = true;
  node_.runtime.env().disk.submit(
      std::move(job), [self = self_.ref(), then = std::move(then)](const Status& status) {
        DivergedTail* const tail = self.get();
        if (tail == nullptr) return;
        tail->is_busy_ = false;
        if (status) return then();
        Runtime& runtime = tail->node_.runtime;
        runtime.log().write(LogLevel::warning,
                            "the full sync waits, because the writes that it would discard can't "
                            "be saved: {}. Check the disk",
                            status.error().message);
        static_cast<void>(runtime.env().disk.remove(tail->temporary_));
        tail->stage_ = Stage::status;
        tail->retry_ns_ = runtime.env().clock.monotonic_ns() + kTailRetryNs;
      });
}

}  // namespace quoris::server
