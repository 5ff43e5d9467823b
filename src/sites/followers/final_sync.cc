#include "sites/followers/final_sync.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "routing/spools/cuts.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"
#include "sites/followers/journal_callback.h"

namespace quoris::server {

namespace {

// Some tools read the stream without ever acknowledging it.
bool has_follower_before(const Followers& followers, uint64_t offset) {
  return std::ranges::any_of(followers.list(), [offset](const FollowerStatus& one) {
    return one.is_online() && (one.port != 0 || one.acknowledged > 0) && one.acknowledged < offset;
  });
}

}  // namespace

bool FinalSync::is_needed(const Parts& parts) {
  return parts.runtime.values().shutdown_timeout_s > 0 &&
         has_follower_before(parts.followers, UINT64_MAX);
}

FinalSync::FinalSync(const Parts& parts, std::function<void()> done)
    : parts_(parts),
      done_(std::move(done)),
      deadline_ns_(parts.runtime.env().clock.monotonic_ns() +
                   static_cast<uint64_t>(parts.runtime.values().shutdown_timeout_s) *
                       kNsPerSecond) {
  const member::Member* const cluster = parts.runtime.cluster();
  const bool is_alone = cluster == nullptr || cluster->map().members.size() == 1;
  parts.runtime.gate().set(
      GateReason::final_sync,
      is_alone && !QUORIS_PLANTED("journal: writes go on after the final sync"));
  parts.runtime.log().write(LogLevel::notice,
                            "waiting up to {} s for followers to catch up (shutdown-timeout)",
                            parts.runtime.values().shutdown_timeout_s);
}

FinalSync::~FinalSync() {
  parts_.runtime.gate().set(GateReason::final_sync, false);
  parts_.connections.client_pause().retry_postponed();
}

void FinalSync::tick() {
  if (!is_waiting()) return;
  if (!has_follower_before(parts_.followers, end_.value_or(UINT64_MAX))) {
    return std::exchange(done_, nullptr)();
  }
  if (parts_.runtime.env().clock.monotonic_ns() >= deadline_ns_) {
    return give_up("shutdown-timeout has passed");
  }
  if (end_) return;
  const member::Member* const cluster = parts_.runtime.cluster();
  if (cluster != nullptr && !cluster->has_lease()) return give_up("this node has no majority");
  if (!std::exchange(is_asking_, true)) ask_for_end();
}

void FinalSync::give_up(std::string_view why) {
  if (!is_waiting()) return;
  parts_.runtime.log().write(LogLevel::warning,
                             "no longer waiting for followers, because {}. They may lack the last "
                             "writes, so compare their offsets before you promote one",
                             why);
  std::exchange(done_, nullptr)();
}

void FinalSync::ask_for_end() {
  const bool has_spools = parts_.runtime.replication() != nullptr &&
                          parts_.runtime.partitions() > 1 &&
                          parts_.storage.journal().map_generation() != 0;
  if (!has_spools || QUORIS_PLANTED("spools: the final sync ignores unmerged writes")) {
    return parts_.journal.submit({}, journal_callback(self_, &FinalSync::on_status));
  }
  take_cut(parts_.runtime, std::nullopt, [self = self_.ref()](const Result<Cut>& cut) {
    FinalSync* const sync = self.get();
    if (sync == nullptr) return;
    sync->is_asking_ = false;
    if (cut) sync->end_ = cut->offset;
  });
}

void FinalSync::on_status(const JournalAnswer& answer) {
  is_asking_ = false;
  if (answer.is_done()) end_ = answer.status.end;
}

}  // namespace quoris::server
