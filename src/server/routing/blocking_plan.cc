#include "server/routing/blocking_plan.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/replication.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/routing/shared_data.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

using member::Outcome;

namespace {

// The time that a pop gets to reach its primary. A job that is pushed this soon after a hang-up can
// be lost, and a slower pop on a busy queue costs another round trip.
constexpr int64_t kPopDelayMinMs = 2;
constexpr int64_t kPopDelayMaxMs = 50;

std::string pool_name(const KeyWait& wait, const Consistency& levels) {
  std::string name = fmt::format("{} {} {}", raw(wait.db), raw(levels.read), raw(levels.write));
  for (const std::string_view word : wait.arguments()) {
    name.append(" ").append(std::to_string(word.size())).append(" ").append(word);
  }
  return name;
}

}  // namespace

BlockingPlan::BlockingPlan(RemoteWaits& waits, Session& session, PartitionIndex partition,
                           const command::Command& command,
                           std::span<const std::string_view> arguments)
    : waits_(waits),
      session_(session),
      first_{{.ticket = ++waits.last_ticket_, .db = session.db, .request = {command, arguments}},
             partition},
      ticket_(first_.ticket),
      is_muted_(session.muted()),
      partitions_(waits.runtime_.partitions()) {}

Step BlockingPlan::start(const PlanContext& context) {
  const bool reads_streams = first_.request.command->spec->group == command::CommandGroup::stream;
  if (reads_streams || !waits_.spans_partitions(first_)) return attempt(context);
  // Another client's attempt would not wait for this connection's earlier requests and hints.
  const bool is_independent = session_.open_slots() == 1 && context.levels.write != Level::any &&
                              !session_.policy.has_fixed_routes;
  if (!is_independent || session_.is_leaving()) return attempt(context);
  first_.pool = &waits_.pools_.join(pool_name(first_, context.levels));
  std::function<void()>* const resume = waits_.pools_.enqueue(*first_.pool, ticket_);
  if (resume == nullptr) return attempt(context);
  queued_us_ = waits_.pools_.now_us();
  return step::Suspend{resume};
}

Step BlockingPlan::next(const PlanContext& context, Responses responses) {
  if (is_blocked_) {
    if (!waits_.waits_.all().contains(session_.id())) return step::Reply{};
    Wait& wait = waits_.waits_.at(session_.id());
    if (wait.ticket != ticket_) return step::Reply{};
    if (responses.empty()) return retry(context, wait);
    if (wait.is_in_flight) return on_retry(context, wait, responses.front());
    return retry(context, wait, are_all_absent(responses));
  }
  // Like a blocked client, one that hangs up before its attempt has run runs nothing more.
  if (session_.is_leaving() && (responses.empty() || responses.front().outcome != Outcome::done) &&
      !QUORIS_PLANTED("server: a worker that has hung up pops")) {
    return leave(responses.empty() ? "" : responses.front().reply);
  }
  if (!responses.empty()) return on_attempt(context, responses.front());
  if (deferred_in_) return send_deferred(context, *deferred_in_);
  const BlockingAnswer* const shared = first_.pool->shared_answer;
  if (shared == nullptr) return attempt(context);
  first_.arrival = waits_.arbiter_.newest() + 1;
  waits_.arbiter_.observe(first_.arrival);
  return block(*shared);
}

Step BlockingPlan::leave(std::string reply) {
  cancel();
  if (!session_.closing()) session_.close_after_reply();
  return step::Reply{std::move(reply)};
}

int64_t BlockingPlan::next_deadline_ms(const Wait& wait) {
  Runtime& runtime = waits_.runtime_;
  if (wait.is_read() || session_.policy.has_fixed_routes || !runtime.knows_time() ||
      QUORIS_PLANTED("server: a worker that has hung up pops")) {
    return 0;
  }
  sent_us_ = waits_.pools_.now_us();
  // The connection's own earlier writes may still have to reach the key.
  const bool is_pipelined = session_.open_slots() > 1;
  const int64_t usual_ms =
      is_pipelined ? kPopDelayMaxMs : std::max(waits_.pop_delay_ms_, kPopDelayMinMs);
  const int64_t present_ms =
      session_.left_at_ms != 0 ? session_.left_at_ms : runtime.read_time_us() / 1000;
  return present_ms + std::max(usual_ms, delay_ms_);
}

// The allowance grows each time, so that even a primary with a wrong clock lets the pop run.
void BlockingPlan::note_late() {
  const auto took_ms = static_cast<int64_t>((waits_.pools_.now_us() - sent_us_) / kUsPerMs);
  delay_ms_ = std::max({2 * took_ms, 4 * delay_ms_, 2 * kPopDelayMinMs});
  waits_.pop_delay_ms_ = std::clamp(delay_ms_, waits_.pop_delay_ms_, kPopDelayMaxMs);
}

void BlockingPlan::cancel() {
  waits_.reporter_.end_attempt(first_.partition, ticket_);
  end_deferral();
  if (is_blocked_ || first_.pool == nullptr || last_ticket_ == 0) return;
  waits_.pools_.end_attempt(*first_.pool, nullptr, last_ticket_);
}

Step BlockingPlan::attempt(const PlanContext& context) {
  if (first_.pool != nullptr) ++first_.pool->attempts;
  return send_attempt(context);
}

Step BlockingPlan::send_attempt(const PlanContext& context) {
  last_ticket_ = waits_.last_ticket_;
  std::optional<TurnRequest> turn;
  if (deferred_in_) {
    turn = waits_.reporter_.for_deferred(*deferred_in_, {ticket_, first_.arrival});
  } else if (!first_.is_read() && !session_.policy.has_fixed_routes) {
    turn = waits_.reporter_.begin_attempt(first_.partition, ticket_);
    if (overtakes_) turn->arrival = first_.arrival;
  }
  return step::SendPop{Request::of(
      context.levels, first_.partition, first_.is_read(),
      waits_.encode(session_, std::nullopt, first_.arguments(), turn, next_deadline_ms(first_)))};
}

Step BlockingPlan::on_attempt(const PlanContext& context, const Response& response) {
  BlockingAnswer answer;
  FieldReader reader(response.reply);
  if (response.outcome != Outcome::done || !reader.get(answer)) {
    cancel();
    return step::Reply{response.reply};
  }
  waits_.reporter_.end_attempt(first_.partition, ticket_);
  if (!reader.at_end() && !reader.get(first_.again)) first_.again = {};
  if (TurnAnswer turn; !reader.at_end() && reader.get(turn)) {
    first_.arrival = turn.arrival;
    waits_.arbiter_.observe(turn.arrival);
    if (turn.deferred_in) {
      end_deferral();
      backlog_ = turn.backlog;
      first_.count = PopDemand::of(*first_.request.command, first_.arguments()).count;
      // An offer may have overtaken this answer. The primary repeats it after a report.
      waits_.reporter_.report_later(*turn.deferred_in);
      return defer(context, *turn.deferred_in);
    }
  }
  if (answer.is_late()) {
    if (session_.left_at_ms != 0) return leave({});
    note_late();
    return send_attempt(context);
  }
  delay_ms_ = 0;
  end_deferral();
  WorkerPools::Pool* const pool = first_.pool;
  Step result = answer.waits ? block(answer) : step::Reply{std::move(answer.reply)};
  if (pool != nullptr) waits_.pools_.end_attempt(*pool, &answer, last_ticket_);
  return result;
}

Step BlockingPlan::defer(const PlanContext& context, TurnQueue queue) {
  if (!queued_us_) queued_us_ = waits_.pools_.now_us();
  std::function<void()>* const resume =
      waits_.reporter_.defer(queue, {ticket_, first_.arrival, first_.count}, backlog_);
  if (resume == nullptr) {
    overtakes_ = true;
    return session_.is_leaving() ? leave({}) : send_again(context);
  }
  deferred_in_ = std::move(queue);
  return step::Suspend{resume};
}

Step BlockingPlan::send_deferred(const PlanContext& context, const TurnQueue& queue) {
  if (waits_.runtime_.gate().holds(GateAction::retry_blocked)) return defer(context, queue);
  return send_again(context);
}

Step BlockingPlan::send_again(const PlanContext& context) {
  if (partitions_ != waits_.runtime_.partitions()) first_.partition = waits_.partition_of(first_);
  return send_attempt(context);
}

void BlockingPlan::end_deferral() {
  if (deferred_in_) waits_.reporter_.end_deferral(*deferred_in_, ticket_);
  deferred_in_.reset();
}

Step BlockingPlan::block(BlockingAnswer answer) {
  if (session_.is_blocked()) return step::Reply{};
  if (queued_us_ && answer.timeout_ms > 0) {
    const auto waited_ms = static_cast<int64_t>((waits_.pools_.now_us() - *queued_us_) / kUsPerMs);
    answer.timeout_ms = std::max<int64_t>(answer.timeout_ms - waited_ms, 1);
  }
  is_blocked_ = true;
  waits_.block(session_, std::move(first_), answer);
  session_.blocked().muted = is_muted_;
  return step::Block{};
}

// Retries the command for the key that was filled first.
Step BlockingPlan::retry(const PlanContext& context, Wait& wait,
                         std::optional<bool> is_first_filled) {
  Runtime& runtime = waits_.runtime_;
  const bool was_refused = std::exchange(is_refused_, false);
  const bool may_write =
      runtime.gate().allows(GateAction::retry_blocked) && !runtime.refuses_writes_of(session_);
  if (wait.filled.empty() || session_.is_leaving() || !(may_write || wait.is_read())) {
    return step::Suspend{&wait.resume};
  }
  const std::string refusal = waits_.exec_.rights().refusal(
      session_, Rights::Way::direct, *wait.request.command, wait.arguments());
  is_refused_ = !refusal.empty();
  // Refusing the queued clients one by one within a wake-up would recurse.
  if (is_refused_ && !was_refused) return step::NextTurn{};
  wait.is_sequenced = waits_.retries_at_sequencer(wait) || is_first_filled == false;
  if (!wait.is_sequenced && !is_first_filled && refusal.empty()) {
    const std::vector<std::string_view> earlier = waits_.keys_with_priority(wait);
    if (!earlier.empty() && runtime.replication()->requests().may_batch_reads()) {
      return read_versions(context, earlier);
    }
    wait.is_sequenced = !earlier.empty();
  }
  wait.asked = std::move(wait.filled.front());
  wait.filled.erase(wait.filled.begin());
  if (!refusal.empty()) return serve(fmt::format("-{}\r\n", refusal), true);
  wait.is_in_flight = session_.blocked().is_taking = true;
  const bool has_all_keys = wait.is_sequenced && !has_met_other_type_;
  const PartitionIndex partition =
      wait.is_sequenced ? wait.partition : PartitionIndex{raw(runtime.database_of(wait.asked))};
  std::optional<TurnRequest> turn;
  if (!wait.is_reader()) {
    turn = waits_.reporter_.for_retry(wait.turn_queue(wait.asked), {ticket_, wait.arrival},
                                      wait.is_stalled);
  }
  return step::SendPop{
      Request::of(context.levels, partition, wait.is_read(),
                  waits_.encode(session_, WaitKeyView{wait.db, wait.asked, wait.type},
                                has_all_keys ? wait.arguments() : wait.arguments_for(wait.asked),
                                turn, next_deadline_ms(wait))),
      waits_.is_serving_ ? &wait.is_served : nullptr};
}

Step BlockingPlan::on_retry(const PlanContext& context, Wait& wait, const Response& response) {
  wait.is_in_flight = wait.is_served = session_.blocked().is_taking = false;
  if (response.outcome == Outcome::uncertain) return serve(response.reply, true);
  BlockingAnswer answer;
  const bool is_answered =
      response.outcome == Outcome::done && FieldReader(response.reply).get(answer);
  if (answer.waits) delay_ms_ = 0;
  if (is_answered && answer.is_late()) {
    if (!session_.is_leaving()) note_late();
    std::erase(wait.filled, wait.asked);
    wait.filled.insert(wait.filled.begin(), wait.asked);
  } else if (is_answered && !answer.waits) {
    // As on a single node, a key that has got another type during the wait does not end it.
    const bool needs_one_key = wait.is_sequenced && answer.reply.starts_with("-WRONGTYPE") &&
                               !std::exchange(has_met_other_type_, true);
    if (!needs_one_key) return serve(std::move(answer.reply), false);
    wait.note_filled(wait.asked);
  } else if (is_answered && wait.is_sequenced) {
    waits_.watch({wait.db, wait.asked, wait.type});
  }
  if (!is_answered && session_.is_leaving()) {
    wait.note_filled(wait.asked);  // the retry was cancelled, so the next client gets the key
  } else if (!wait.is_reader()) {
    waits_.update_stalled(wait, response.outcome);
  }
  const std::optional<UnblockReason> reason = session_.blocked().interruption;
  if (!reason) return retry(context, wait);
  if (wait.last_polls > 0 && is_answered && !session_.is_leaving()) {
    --wait.last_polls;
    return retry(context, wait);
  }
  waits_.connections_.clients().unblock(session_, *reason);
  return step::Reply{};
}

Step BlockingPlan::serve(std::string reply, bool is_own_error) {
  if (is_own_error) waits_.router_.driver().count_error(reply);
  waits_.serve(session_.id(), std::move(reply));
  return step::Reply{};
}

}  // namespace quoris::server
