#include "server/routing/turns/request_turn.h"

#include <utility>

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"

namespace quoris::server {

RequestTurn::RequestTurn(TurnArbiter& arbiter, const command::CommandTable& commands,
                         RemoteRequestReader request, NodeNumber node, bool is_retry)
    : arbiter_(arbiter), node_(node), database_(request.database()), is_retry_(is_retry) {
  std::vector<std::string_view> words;
  request.words(words);
  if (request.at_end() || request.number() != 1) return;
  std::optional<TurnRequest> decoded = decode_fields<TurnRequest>(request.word());
  if (!decoded || (decoded->report && decoded->report->queue.database != database_)) return;
  const TurnRequest& turn = turn_.emplace(std::move(*decoded));
  if (words.empty()) {  // a poll
    if (!turn.report) return;
    demand_.keys.emplace_back(turn.report->queue.key);
    demand_.type = turn.report->queue.type;
    return;
  }
  const command::Command* const command = commands.find_original_request(words);
  if (command == nullptr || !command->arity_fits(words.size())) return;
  demand_ = PopDemand::of(*command, words);
  // Blocked clients keep their order, however many elements there are.
  if (is_retry) demand_.backlog = PopDemand::kNoBacklog;
}

bool RequestTurn::begin(DbIndex keyspace) {
  if (!turn_) return true;
  arbiter_.observe(turn_->newest);
  if (turn_->arrival != kNoArrival && !turn_->report) return true;  // its node can't defer it
  obstacle_ = arbiter_.obstacle(keyspace, demand_, node_, *turn_);
  return !obstacle_;
}

std::optional<TurnAnswer> RequestTurn::end(const BlockingAnswer& answer) {
  if (!turn_) return std::nullopt;
  if (turn_->report) {
    // A poll has no ticket. It gets a reply if the key has elements, but its client still waits.
    const bool is_poll = turn_->ticket == 0 && !QUORIS_PLANTED("turns: a poll counts as a pop");
    if (!answer.reply.empty() && !is_poll) {
      turn_->report->first = turn_->next;
      arbiter_.note_served(turn_->report->queue, node_, turn_->arrival);
    }
    arbiter_.update(*turn_->report, TurnArbiter::Source::request);
  }
  if (is_retry_ || !(answer.waits || obstacle_)) return std::nullopt;
  const Arrival arrival = turn_->arrival == kNoArrival ? arbiter_.next_arrival() : turn_->arrival;
  if (obstacle_) {
    QUORIS_REACHED("server: a new pop waits for its turn");
    arbiter_.join(*obstacle_, node_, turn_->ticket, {arrival, demand_.count});
    return TurnAnswer{arrival, obstacle_, demand_.backlog};
  }
  for (const std::string_view key : demand_.keys) {
    arbiter_.join(demand_.queue(database_, key), node_, turn_->ticket, {arrival, demand_.count});
  }
  return TurnAnswer{arrival};
}

}  // namespace quoris::server
