#include "sites/followers/standby_cut.h"

#include <utility>

#include "sites/followers/journal_callback.h"
#include "sites/replicaof/replicaof.h"

namespace quoris::server {

namespace {

constexpr uint64_t kStandbyCutPollUs = 50'000;
constexpr uint32_t kStandbyCutPollsMax = 600;

}  // namespace

void StandbyCut::prepare(std::function<void(Status)> done) {
  on_prepared_ = std::move(done);
  poll();
}

void StandbyCut::poll() {
  replicaof_.hold_stream();
  timer_ = timers_.schedule(kStandbyCutPollUs, [this] { poll(); });
  ++polls_;
  if (!on_prepared_ || std::exchange(is_asking_, true)) return;
  journal_.submit({}, journal_callback(self_, &StandbyCut::on_status));
}

// The end must be the same twice, because bytes may have been on their way when the link stopped.
void StandbyCut::on_status(const JournalAnswer& answer) {
  is_asking_ = false;
  const SourceStatus link = replicaof_.status();
  if (needs_no_point(answer) || (is_at_point(answer) && link.replication_id == point_.id &&
                                 link.applied_offset == point_.offset)) {
    return std::exchange(on_prepared_, {})(ok());
  }
  if (!answer.status.header.is_following || polls_ > kStandbyCutPollsMax) {
    return std::exchange(
        on_prepared_, {})(Error{Errc::io, "this cluster has not applied its own source's stream"});
  }
  point_ = end_of_journal(answer.status);
}

void StandbyCut::finish(std::span<const CutNote> /*notes*/,
                        std::function<void(Result<CopyPoint>)> done) {
  on_finished_ = std::move(done);
  journal_.submit({}, journal_callback(self_, &StandbyCut::on_final_status));
}

void StandbyCut::on_final_status(const JournalAnswer& answer) {
  if (needs_no_point(answer) || is_at_point(answer)) return on_finished_(point_);
  on_finished_(Error{Errc::io, "the source's stream advanced while the snapshots began"});
}

bool StandbyCut::needs_no_point(const JournalAnswer& answer) const {
  return use_ == Use::file && answer.is_done() && !answer.status.header.is_following;
}

bool StandbyCut::is_at_point(const JournalAnswer& answer) const {
  const store::JournalStatus& status = answer.status;
  return answer.is_done() && status.header.is_following && status.header.id == point_.id &&
         status.end == point_.offset;
}

}  // namespace quoris::server
