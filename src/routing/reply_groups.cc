#include "routing/reply_groups.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "base/units.h"
#include "server/connection/session.h"

namespace quoris::server {

namespace {

// A node is busy if other connections have this many open requests. On a node with fewer, a write
// that is saved would only add idle time.
constexpr size_t kBusyFromRequests = 64;

// A larger group saves few more writes, and makes a client with a deep pipeline wait in between.
constexpr uint64_t kGroupCommandsMax = 64;

// A larger reply is worth a write of its own.
constexpr size_t kDelayedBytesMax = 4096;

constexpr uint64_t kReplyDelayMaxNs = 50 * kNsPerMs;

bool may_delay_reply(size_t size, std::string_view head) {
  return size <= kDelayedBytesMax && !head.starts_with('-');
}

bool may_delay_reply(const ByteChain& reply) {
  std::vector<std::string_view> head;
  reply.pieces(head, 1);
  return head.empty() || may_delay_reply(reply.size(), head.front());
}

}  // namespace

ReplyGroups::Handle ReplyGroups::join(Session& session, SlotId slot, size_t open_requests,
                                      uint64_t now_ns, const ByteChain* known_reply,
                                      std::optional<uint64_t> last_command) {
  if (last_joined_ == none() || last_joined_->session != session.id()) {
    const auto found = newest_.find(session.id());
    last_joined_ = found == newest_.end() ? none() : found->second;
  }
  const uint64_t command = last_command.value_or(session.next_command());
  if (last_joined_ == none() || last_joined_->end <= command) {
    const bool is_busy =
        QUORIS_LIMIT("server: an idle node groups replies",
                     open_requests >= session.open_slots() + kBusyFromRequests, true);
    if (!is_busy || session.input_end() <= command + 1 || session.is_inner) return none();
    if (known_reply != nullptr && !may_delay_reply(*known_reply)) return none();
    last_joined_ = newest_[session.id()] = open_.insert(
        open_.end(), {.session = session.id(),
                      .first_slot = slot.number,
                      .end = std::min(session.input_end(), command + kGroupCommandsMax),
                      .began_ns = now_ns});
  }
  ++last_joined_->open;
  return last_joined_;
}

void ReplyGroups::fill(Handle group, SlotId slot, std::string&& reply) {
  if (group == none()) return replies_.fill(slot, std::string_view(reply));
  const bool is_last = --group->open == 0;
  const bool is_first = slot.session == group->session && slot.number == group->first_slot;
  if (is_first && !is_last && may_delay_reply(reply.size(), reply)) {
    return delay(group, std::move(reply));
  }
  replies_.fill(slot, std::string_view(reply));
  if (!is_last) return;
  if (group->due_ns != 0) release(group);
  const auto newest = newest_.find(group->session);
  if (newest != newest_.end() && newest->second == group) newest_.erase(newest);
  if (last_joined_ == group) last_joined_ = none();
  open_.erase(group);
}

void ReplyGroups::delay(Handle group, std::string&& reply) {
  QUORIS_REACHED("server: a reply waits for the rest of its pipeline");
  const uint64_t now_ns = env_.clock.monotonic_ns();
  group->due_ns = now_ns + std::clamp<uint64_t>(now_ns - group->began_ns, 1, kReplyDelayMaxNs);
  group->first_reply = std::move(reply);
  delayed_.splice(delayed_.end(), open_, group);
  if (std::exchange(has_timer_, true)) return;
  static_cast<void>(env_.timers.schedule(kUsPerMs, [this] { release_overdue(); }));
}

void ReplyGroups::release(Handle group) {
  group->due_ns = 0;
  open_.splice(open_.end(), delayed_, group);
  replies_.fill({.session = group->session, .number = group->first_slot},
                std::string_view(group->first_reply));
}

void ReplyGroups::release_overdue() {
  const uint64_t now_ns = env_.clock.monotonic_ns();
  for (auto next = delayed_.begin(); next != delayed_.end();) {
    const Handle group = next++;
    if (group->due_ns <= now_ns) release(group);
  }
  has_timer_ = !delayed_.empty();
  if (has_timer_) static_cast<void>(env_.timers.schedule(kUsPerMs, [this] { release_overdue(); }));
}

}  // namespace quoris::server
