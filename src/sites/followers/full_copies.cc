#include "sites/followers/full_copies.h"

#include <algorithm>

#include "base/units.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "sites/followers/full_copy.h"
#include "sites/followers/standby_cut.h"
#include "sites/replicaof/replicaof.h"

namespace quoris::server {

namespace {

constexpr uint64_t kCopyTailFactorMax = 1024;
// A follower that can't load its copy asks for another each second. After a few, each waits longer.
constexpr uint64_t kUndelayedCopies = 3;
constexpr uint64_t kCopyDelayMaxS = 30;

// With one log, a write and its text are one change, so the data is always at the journal's end.
class SingleLogCut final : public CopyCut {
 public:
  void prepare(std::function<void(Status)> done) override { done(ok()); }

  void finish(std::span<const CutNote> notes,
              std::function<void(Result<CopyPoint>)> done) override {
    if (notes.size() == 1 && !notes.front().journal_end.id.empty())
      return done(notes.front().journal_end);
    done(Error{Errc::io, "the cluster has split, or its role has changed"});
  }
};

}  // namespace

std::unique_ptr<CopyCut> FullCopies::make_copy_cut() const {
  Runtime& runtime = parts_.runtime;
  if (runtime.cluster() != nullptr && runtime.upstream().is_active()) {
    return std::make_unique<StandbyCut>(runtime.env().timers, parts_.journal, parts_.replicaof);
  }
  return std::make_unique<SingleLogCut>();
}

std::shared_ptr<FullCopy> FullCopies::acquire(SessionId client, std::string_view id,
                                              rdb::Dialect dialect) {
  tick();
  for (const std::shared_ptr<FullCopy>& copy : copies_) {
    if (copy->can_serve(id, dialect)) return copy;
  }
  Runtime& runtime = parts_.runtime;
  if (copies_.size() == kCopiesMax) drop_stalled();
  if (copies_.size() == kCopiesMax || runtime.env().clock.monotonic_ns() < next_copy_ns_)
    return nullptr;
  FullCopy::Options options{
      .snapshot = {.client = client, .cut = make_copy_cut(), .dialect = dialect},
      .directory = copy_directory(runtime, parts_.storage),
      .tail_factor = tail_factor_,
      .read_bytes_max = parts_.storage.limits().journal_lag,
      .on_progress = on_progress_,
      .find_missing_data = [this] { return parts_.replicaof.status().missing_data; }};
  return copies_.emplace_back(
      std::make_shared<FullCopy>(runtime, parts_.exports, parts_.journal, std::move(options)));
}

// Followers that stay connected without reading must not keep all others from syncing.
void FullCopies::drop_stalled() {
  const uint64_t now_ns = parts_.runtime.env().clock.monotonic_ns();
  const auto idle_ns = [now_ns](const auto& copy) {
    return now_ns - copy->last_read_ns.value_or(now_ns);
  };
  const auto& idlest = *std::ranges::max_element(copies_, {}, idle_ns);
  if (idle_ns(idlest) / kNsPerSecond >=
      static_cast<uint64_t>(parts_.runtime.values().repl_timeout_s)) {
    idlest->fail("it has stalled, and another follower needs the disk space");
  }
}

void FullCopies::tick() {
  std::erase_if(copies_, [this](const std::shared_ptr<FullCopy>& copy) {
    if (copy.use_count() > 1) return false;
    if (copy->is_exporting()) {
      copy->fail("its followers have left");
      return false;
    }
    note_end(*copy);
    return true;
  });
}

void FullCopies::note_end(const FullCopy& copy) {
  // With a fixed limit, a follower behind a slow link would repeat its full sync for ever.
  if (copy.has_tail_overflowed()) {
    tail_factor_ = std::min(tail_factor_ * 2, kCopyTailFactorMax);
  } else if (copy.was_loaded) {
    tail_factor_ = 1;
  }
  wasted_ = copy.was_loaded ? 0 : wasted_ + 1;
  const uint64_t delay_s = std::min(wasted_ - std::min(wasted_, kUndelayedCopies), kCopyDelayMaxS);
  next_copy_ns_ = parts_.runtime.env().clock.monotonic_ns() + delay_s * kNsPerSecond;
}

uint64_t FullCopies::file_bytes() const {
  uint64_t bytes = 0;
  for (const auto& copy : copies_) bytes += copy->snapshot().size() + copy->tail().size();
  return bytes;
}

}  // namespace quoris::server
