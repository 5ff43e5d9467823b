#include "routing/search/job_waits.h"

#include <utility>

#include "base/planted.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

uint64_t JobWaits::open() { return waits_.emplace(++last_token_, Wait()).first->first; }

void JobWaits::close(uint64_t token) {
  const auto wait = waits_.extract(token);
  member::Replication& replication = *runtime_.replication();
  if (wait.empty() || QUORIS_PLANTED("search: an abandoned job runs on")) return;
  const SearchJobName name{
      .sender = runtime_.cluster()->number(), .boot = runtime_.cluster()->boot(), .token = token};
  for (const NodeNumber node : wait.mapped().running) {
    replication.notify(node, {.kind = member::Notification::Kind::search_job,
                              .subject = kSearchJobCancelled,
                              .text = encode_fields(name)});
  }
}

std::function<void()>* JobWaits::await(uint64_t token, uint64_t timeout_us) {
  Wait& wait = waits_.at(token);
  if (wait.ended >= wait.running.size()) return nullptr;
  wait.timer = runtime_.env().timers.schedule(timeout_us, [this, token] { wake(token); });
  return &wait.resume;
}

void JobWaits::on_ended(const SearchJobName& name) {
  const auto found = waits_.find(name.token);
  if (found == waits_.end() || name.boot != runtime_.cluster()->boot()) return;
  Wait& wait = found->second;
  if (++wait.ended < wait.running.size() || !wait.resume) return;
  runtime_.env().timers.cancel(wait.timer);
  wake(name.token);
}

void JobWaits::wake(uint64_t token) { std::exchange(waits_.at(token).resume, nullptr)(); }

}  // namespace quoris::server
