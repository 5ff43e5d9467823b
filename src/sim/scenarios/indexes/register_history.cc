#include "sim/scenarios/indexes/register_history.h"

#include <utility>

namespace quoris::sim {

void RegisterHistory::add(const Reply& reply, Action action, uint64_t lane) {
  period_.add(reply);
  // An error that was the answer to a read, such as "no such index", is a result too.
  const bool has_result = reply.outcome != Outcome::unknown;
  calls_.push_back({.action = &actions_.emplace_back(std::move(action)),
                    .invoked_us = reply.sent_us,
                    .returned_us = has_result ? reply.ended_us : Operation::kNotReturned,
                    .has_result = has_result,
                    .lane = has_result ? lane : 0});
}

void RegisterHistory::add_write(const Reply& reply, const std::string& value, uint64_t lane,
                                uint64_t ttl_us) {
  if (reply.outcome == Outcome::refused) return;
  if (ttl_us != 0) expires_us_ = reply.sent_us + ttl_us;
  add(reply, {.kind = ActionKind::write, .target = {}, .argument = value, .ttl_us = ttl_us}, lane);
}

void RegisterHistory::add_read(const Reply& reply, const std::string& value, uint64_t lane) {
  add(reply, {.kind = ActionKind::read, .target = {}, .text = value}, lane);
}

LinearizabilityVerdict RegisterHistory::check(uint64_t slack_us) const {
  std::vector<Call> calls = calls_;
  std::erase_if(calls, [&](const Call& call) {
    return expires_us_ && call.action->text == "" && call.returned_us + slack_us >= *expires_us_;
  });
  return check_register(calls, {.value = ""}, {.expiry_slack_us = slack_us});
}

}  // namespace quoris::sim
