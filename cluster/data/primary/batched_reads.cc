#include "cluster/data/primary/batched_reads.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/partition.h"
#include "cluster/data/watcher.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

bool BatchedReads::can_run(const Request& request) const {
  if (QUORIS_FAULT_POINT("data: a batched read is refused")) return false;
  bool has_footprint = false;
  return std::ranges::all_of(request.batched, [&](PartitionIndex index) {
    Partition& partition = *partitions_[raw(index)];
    if (!partition.is_led_here() || !partition.leadership().queue().is_open()) return false;
    const PartitionLocks* const locks = partition.locks();
    if (locks == nullptr || QUORIS_PLANTED("transactions: a batched read ignores locks"))
      return true;
    if (!std::exchange(has_footprint, true)) {
      context_.transactions().find_footprint(request.content, context_.footprint());
    }
    return !locks->conflicts_with(context_.footprint());
  });
}

void BatchedReads::run(NodeNumber from, const Request& request) {
  if (!can_run(request)) return context_.refuse(from, request);
  QUORIS_REACHED("data: a batched read runs");
  Reply reply{.to = from,
              .answer = {.id = request.id, .attempt = request.attempt, .reply = {}},
              .level = request.read,
              .waiting = std::vector<Part>(request.batched.size())};
  const RunningRequestScope running(context_.parts().busy, from, request.id);
  context_.executor().note_origin(from);
  context_.executor().execute_batched(request.batched, request.content, reply.answer.reply);
  for (size_t i = 0; i < request.batched.size(); ++i) {
    const PartitionIndex index = request.batched[i];
    reply.waiting[i] = {.partition = index,
                        .count = partitions_[raw(index)]->replica().state().position.count};
  }
  if (Watcher::installed != nullptr) {
    Watcher::installed->on_request({.node = from, .boot = context_.boot_of(from)}, request);
    reply.watched = Watcher::installed->on_read(context_.self());
  }
  if (context_.needs_map_check(reply.level)) reply.round = context_.rounds().join();
  reply.bytes = reply.answer.reply.size() + reply.waiting.size() * sizeof(Part);
  bytes_ += reply.bytes;
  replies_.push_back(std::move(reply));
}

bool BatchedReads::passes(Reply& reply, uint64_t now_us) {
  for (; !reply.waiting.empty(); reply.waiting.pop_back()) {
    const Part& part = reply.waiting.back();
    ReplyGate& gate = partitions_[raw(part.partition)]->leadership().gate();
    const bool skips_quorum =
        reply.waiting.size() > 1 && QUORIS_PLANTED("data: a batched read waits for one partition");
    const ReplyGate::Condition condition{
        .level = reply.level, .count = part.count, .is_read = true, .watched = reply.watched};
    if (!gate.is_met(condition, reply.round, now_us) && !skips_quorum) return false;
    gate.note_passed(condition);
  }
  return true;
}

void BatchedReads::send(Reply& reply, Outcome outcome) {
  bytes_ -= reply.bytes;
  reply.answer.outcome = outcome;
  if (outcome != Outcome::done) reply.answer.reply.clear();
  context_.answer(reply.to, std::move(reply.answer));
}

void BatchedReads::release(uint64_t now_us) {
  replies_.erase_if([&](Reply& reply) {
    if (passes(reply, now_us)) {
      send(reply, Outcome::done);
      return true;
    }
    // If this node's lease has ended meanwhile, peers must confirm that it is still the primary.
    if (reply.round == 0 && context_.needs_map_check(reply.level)) {
      reply.round = context_.rounds().join();
    }
    return false;
  });
}

void BatchedReads::tick() {
  replies_.erase_if([this](Reply& reply) {
    if (++reply.ticks <= member::ticks_in(member::timing().batched_read_timeout_us)) return false;
    send(reply, Outcome::refused);
    return true;
  });
}

void BatchedReads::refuse_all() {
  for (Reply& reply : replies_) send(reply, Outcome::refused);
  replies_.clear();
}

void BatchedReads::drop_replies_to(NodeNumber node) {
  replies_.erase_if([&](const Reply& reply) {
    if (reply.to == node) bytes_ -= reply.bytes;
    return reply.to == node;
  });
}

}  // namespace quoris::data
