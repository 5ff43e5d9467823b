#include "sites/replicaof/standby_order.h"

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "cluster/topology/features.h"
#include "server/connection/replies.h"
#include "server/runtime/runtime.h"
#include "sites/replicaof/replayer.h"

namespace quoris::server {

namespace {

// A question or its answer is lost with a connection or a holder.
constexpr uint64_t kRoundRepeatNs = 200 * kNsPerMs;

constexpr std::string_view kPartitionsDiffer =
    "TRYAGAIN some partitions of this standby lack earlier writes of its source; see "
    "master_link_problem in INFO. CONSISTENCY ONE reads the data as it is";

}  // namespace

bool StandbyOrder::is_in_force() const {
  return runtime_.upstream().generation() != 0 && runtime_.replication() != nullptr &&
         topology::supports(runtime_.cluster()->map(), topology::Feature::standby_order) &&
         !QUORIS_PLANTED("server: a standby's reader sees a later write first");
}

bool StandbyOrder::wants_round() const {
  if (!replies_.has_unconfirmed()) return false;
  if (!open_) return replies_.needs_round();
  return repeats_ || open_->generation != runtime_.upstream().generation();
}

bool StandbyOrder::can_answer(const Replayer& replayer) const {
  if (questions_.empty()) return false;
  const std::optional<LinkPosition>& awaited = questions_.front().awaited;
  return !awaited || replayer.has_no_hole_before(*awaited);
}

bool StandbyOrder::wants_turn(const Replayer* replayer) const {
  return wants_round() || (replayer != nullptr && can_answer(*replayer));
}

void StandbyOrder::run_turn(const Replayer* replayer) {
  if (wants_round()) begin_round();
  if (replayer == nullptr || questions_.empty()) return;
  const LinkPosition sent = replayer->highest_sent();
  for (auto it = questions_.rbegin(); it != questions_.rend() && !it->awaited; ++it)
    it->awaited = sent;
  for (; can_answer(*replayer); questions_.pop_front()) {
    const StandbyRound& round = questions_.front().round;
    runtime_.replication()->notify(round.node,
                                   {.kind = member::Notification::Kind::link_order_answer,
                                    .subject = {},
                                    .text = encode_fields(round)});
  }
}

void StandbyOrder::begin_round() {
  const uint64_t number = replies_.begin_round();
  open_.reset();
  repeats_ = false;
  const std::optional<SourceSetting>& source = runtime_.upstream().source;
  if (!source || !is_in_force()) return replies_.confirm_round(number);
  QUORIS_REACHED("server: a standby's replies wait for its other partitions");
  const StandbyRound round{.node = runtime_.cluster()->number(),
                           .boot = runtime_.cluster()->boot(),
                           .generation = source->generation,
                           .number = number};
  open_ = round;
  asked_ns_ = runtime_.env().clock.monotonic_ns();
  runtime_.replication()->notify(source->holder,
                                 {.kind = member::Notification::Kind::link_order_question,
                                  .subject = {},
                                  .text = encode_fields(round)});
}

void StandbyOrder::tick() {
  if (!replies_.has_unconfirmed()) return open_.reset();
  const member::Member* const cluster = runtime_.cluster();
  const member::Timeouts timeouts = member::Timeouts::from_ms(runtime_.values().request_timeout_ms)
                                        .with_disk_wait(cluster->disk_wait_us());
  replies_.fail_unconfirmed(uint64_t{timeouts.request_us} * kNsPerUs, kPartitionsDiffer);
  repeats_ = open_ && runtime_.env().clock.monotonic_ns() >= asked_ns_ + kRoundRepeatNs;
}

// Only the holder of the asker's generation knows all that the asker may have read.
void StandbyOrder::on_question(std::string_view text) {
  const std::optional<StandbyRound> round = decode_fields<StandbyRound>(text);
  if (round && round->generation == runtime_.upstream().generation() &&
      questions_.size() < kQuestionsMax) {
    questions_.push_back({.round = *round});
  }
}

void StandbyOrder::on_answer(std::string_view text) {
  const std::optional<StandbyRound> round = decode_fields<StandbyRound>(text);
  if (!round || round->boot != runtime_.cluster()->boot()) return;
  if (open_ && open_->number == round->number) open_.reset();
  replies_.confirm_round(round->number);
}

}  // namespace quoris::server
