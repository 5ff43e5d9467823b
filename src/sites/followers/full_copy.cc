#include "sites/followers/full_copy.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "server/runtime/runtime.h"
#include "sites/followers/journal_callback.h"

namespace quoris::server {

namespace {

constexpr uint64_t kCopyTailRetryUs = 100'000;
constexpr uint32_t kCopyTailRetriesMax = 100;

}  // namespace

FullCopy::FullCopy(Runtime& runtime, Exports& exports, JournalClient& journal, Options options)
    : runtime_(runtime),
      journal_(journal),
      dialect_(options.snapshot.dialect),
      options_(std::move(options)),
      snapshot_(runtime.env().disk, options_.directory),
      tail_(runtime.env().disk, options_.directory),
      space_(runtime.env().disk, options_.directory),
      export_(runtime, exports, *this, std::move(options_.snapshot)) {}

FullCopy::~FullCopy() { runtime_.env().timers.cancel(timer_); }

bool FullCopy::can_serve(std::string_view id, rdb::Dialect dialect) const {
  return dialect == dialect_ && error_.empty() && is_tail_growing_ &&
         tail_.size() <= tail_limit() / 2 && (point_.id.empty() || point_.id == id);
}

void FullCopy::fail(std::string_view error) {
  if (error_.empty()) error_ = error;
  is_tail_growing_ = false;
  options_.on_progress();
}

// --- the snapshot -------------------------------------------------------------------------------

void FullCopy::write(std::string_view bytes) {
  if (const Status written = space_.append(snapshot_, bytes); !written)
    fail(written.error().message);
}

void FullCopy::on_cut(const CopyPoint& point) {
  point_ = point;
  missing_data_ = options_.find_missing_data();
  read_tail();
}

void FullCopy::on_end(std::string_view error) {
  is_exporting_ = false;
  error.empty() ? options_.on_progress() : fail(error.substr(error.find(' ') + 1));
}

// --- the tail -----------------------------------------------------------------------------------

void FullCopy::read_tail() {
  JournalRequest read{.action = JournalRequest::Action::read,
                      .id = point_.id,
                      .offset = point_.offset + tail_.size(),
                      .bytes_max = options_.read_bytes_max,
                      .is_follower = true};
  JournalClient::Done done = journal_callback(self_, &FullCopy::on_tail);
  if (is_committed_) return journal_.await(std::move(read), std::move(done));
  journal_.submit(std::move(read), std::move(done));
}

void FullCopy::on_tail(const JournalAnswer& answer) {
  if (!is_tail_growing_) return;
  if (answer.outcome == JournalOutcome::unavailable) {
    if (++failed_reads_ > kCopyTailRetriesMax) return end_tail("the journal is unavailable");
    timer_ = runtime_.env().timers.schedule(kCopyTailRetryUs, [this] { read_tail(); });
    return;
  }
  failed_reads_ = 0;
  if (!answer.is_done()) return fail("the backlog lacks the writes since the snapshot began");
  if (!std::exchange(is_committed_, true) &&
      QUORIS_PLANTED("followers: a copy's offset is read after its snapshot began")) {
    point_.offset = answer.status.end;
    options_.on_progress();
    return read_tail();
  }
  if (answer.status.header.id != point_.id) return end_tail("the replication id has changed");
  if (tail_.size() >= tail_limit()) {
    has_tail_overflowed_ = true;
    return end_tail("they exceed client-output-buffer-limit for replicas");
  }
  const Status written =
      space_.append(tail_, std::string_view(answer.bytes).substr(0, tail_limit() - tail_.size()));
  if (!written) return end_tail(written.error().message);
  read_tail();
  options_.on_progress();
}

void FullCopy::end_tail(std::string_view reason) {
  if (!is_committed_) return fail(reason);
  runtime_.log().write(LogLevel::notice,
                       "full sync: keeping no further writes for its followers after {} bytes: {}",
                       tail_.size(), reason);
  is_tail_growing_ = false;
  options_.on_progress();
}

uint64_t FullCopy::tail_limit() const {
  const uint64_t limit = runtime_.values().client_output_buffer_limit[1].hard;
  if (limit == 0 || limit > UINT64_MAX / options_.tail_factor) return UINT64_MAX;
  return std::max(limit, snapshot_.size()) * options_.tail_factor;
}

}  // namespace quoris::server
