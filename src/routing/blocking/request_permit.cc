#include "routing/blocking/request_permit.h"

#include <utility>

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"

namespace quoris::server {

RequestPermit::RequestPermit(PermitArbiter& arbiter, const command::CommandTable& commands,
                             RemoteRequestReader request, NodeNumber node, bool is_retry)
    : arbiter_(arbiter), node_(node), database_(request.database()), is_retry_(is_retry) {
  std::vector<std::string_view> words;
  request.words(words);
  if (request.at_end() || request.number() != 1) return;
  std::optional<PermitRequest> decoded = decode_fields<PermitRequest>(request.word());
  if (!decoded || (decoded->report && decoded->report->queue.database != database_)) return;
  const PermitRequest& permit = permit_.emplace(std::move(*decoded));
  if (words.empty()) {  // a poll
    if (!permit.report) return;
    demand_.keys.emplace_back(permit.report->queue.key);
    demand_.type = permit.report->queue.type;
    return;
  }
  const command::Command* const command = commands.find_original_request(words);
  if (command == nullptr || !command->arity_fits(words.size())) return;
  demand_ = PopDemand::of(*command, words);
  // Blocked clients keep their order, however many elements there are.
  if (is_retry) demand_.backlog = PopDemand::kNoBacklog;
}

bool RequestPermit::begin(DbIndex keyspace) {
  if (!permit_) return true;
  arbiter_.observe(permit_->newest);
  if (permit_->arrival != kNoArrival && !permit_->report) return true;  // its node can't defer it
  obstacle_ = arbiter_.obstacle(keyspace, demand_, node_, *permit_);
  return !obstacle_;
}

std::optional<PermitAnswer> RequestPermit::end(const BlockingAnswer& answer) {
  if (!permit_) return std::nullopt;
  if (permit_->report) {
    // A poll has no ticket. It gets a reply if the key has elements, but its client still waits.
    const bool is_poll = permit_->ticket == 0 && !QUORIS_PLANTED("permits: a poll counts as a pop");
    if (!answer.reply.empty() && !is_poll) {
      permit_->report->first = permit_->next;
      arbiter_.note_served(permit_->report->queue, node_, permit_->arrival);
    }
    arbiter_.update(*permit_->report, PermitArbiter::Source::request);
  }
  if (is_retry_ && obstacle_) return PermitAnswer{.deferred_in = obstacle_};
  if (is_retry_ || !(answer.waits || obstacle_)) return std::nullopt;
  const Arrival arrival =
      permit_->arrival == kNoArrival ? arbiter_.next_arrival() : permit_->arrival;
  if (obstacle_) {
    QUORIS_REACHED("server: a new pop waits for its permit");
    arbiter_.join(*obstacle_, node_, permit_->ticket, {arrival, demand_.count});
    return PermitAnswer{arrival, obstacle_, demand_.backlog};
  }
  for (const std::string_view key : demand_.keys) {
    arbiter_.join(demand_.queue(database_, key), node_, permit_->ticket, {arrival, demand_.count});
  }
  return PermitAnswer{arrival};
}

}  // namespace quoris::server
