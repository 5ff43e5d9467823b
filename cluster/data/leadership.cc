#include "cluster/data/leadership.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/data/coordinator.h"
#include "cluster/data/offers.h"
#include "cluster/data/slow_moves.h"
#include "cluster/data/watcher.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/stranded_moves.h"

namespace quoris::data {

namespace {

// The holder of the highest copy is asked again, or another one, after so long without progress;
// twice as long each time, up to 8 s, as a large value may be on its way.
constexpr uint64_t kFetchSilenceUs = 250'000;
constexpr unsigned kFetchDoublings = 5;

// So long requests wait for a move's end, which takes the leader a commit. Longer: more of them end
// well where that is slow. Shorter: the partition stands still for less when no end comes.
constexpr uint64_t kHoldUs = 1'000'000;

// After a hand-over that came to nothing requests run for so long before the next one. Shorter: the
// partition stands still for more of the time where none succeeds.
constexpr uint64_t kBetweenHoldsUs = 3'000'000;

// Requests that wait for the end of a takeover; more are refused.
constexpr size_t kWaitingMax = 10'000;
constexpr size_t kWaitingBytesMax = size_t{16} << 20;

// Replies that wait for other copies. While there are more, requests are refused.
constexpr size_t kPendingMax = 100'000;
constexpr size_t kPendingBytesMax = size_t{64} << 20;

// A larger change counts as this many bytes, so that one huge value doesn't stop other requests.
constexpr size_t kChangeWeightMax = size_t{8} << 20;

// So long writes at ALL wait for a copy that is out of line or away, and what their nodes ask
// behind them. Longer: fewer are refused where a copy is back soon. Shorter: others wait less with
// them.
constexpr uint64_t kLackingUs = 250'000;

// The node was given up: a takeover goes on without it, even if that loses writes.
bool is_gone(const topology::ClusterMap& map, NodeNumber node) {
  const topology::Member* member = map.find(node);
  if (member == nullptr || topology::is_given_up(map, *member)) return true;
  return QUORIS_PLANTED("data: a leaving node that is down is given up") && member->departs &&
         member->state == topology::MemberState::down;
}

bool is_above(const Place& one, const Place& other) {
  if (QUORIS_PLANTED("data: the highest count wins a takeover")) return one.count > other.count;
  return one > other;
}

}  // namespace

Leadership::Leadership(Surroundings& around, PartitionIndex index, Copy& copy,
                       const topology::Partition& entry, uint64_t wait_until_us)
    : around_(around), index_(index), copy_(copy), entry_(entry), wait_until_us_(wait_until_us) {
  pending_bytes_.attach(around.unanswered_bytes());
}

void Leadership::start() {
  QUORIS_INVARIANT(entry_.primary.node == around_.self());
  QUORIS_INVARIANT(!copy_.is_in_line());
  decide();
}

void Leadership::end() {
  for (Pending& pending : pending_) give_up(pending, true);
  for (const Waiting& waiting : waiting_) refuse(waiting.from, waiting.request);
  pending_.clear();
  waiting_.clear();
}

void Leadership::inherit(Leadership& last) {
  if (QUORIS_PLANTED("data: what waits goes on in the next epoch")) {
    waiting_ = std::exchange(last.waiting_, {});
  }
  if (!last.is_active()) return;
  QUORIS_INVARIANT(raw(last.entry_.epoch) + 1 == raw(entry_.epoch));
  if (!last.pending_.empty()) QUORIS_REACHED("data: open replies go on in the next epoch");
  pending_ = std::exchange(last.pending_, {});
  for (const auto& [node, follower] : last.followers_) followers_[node].known = follower.known;
  runs_ = last.runs_;
  progress_us_ = last.progress_us_;
  last_done_ = std::exchange(last.last_done_, {});
  tickets_ = std::exchange(last.tickets_, 0);
}

void Leadership::finish(Pending& pending, Outcome outcome) {
  around_.tell(LogTopic::replication, "partition {}: a {} that needs change {} is {}", raw(index_),
               pending.is_read ? "read" : "write", pending.needs,
               outcome == Outcome::done ? "answered" : "given up");
  if (pending.traced != 0) [[unlikely]]
    around_.executor().on_answered(pending.traced);
  if (pending.to != NodeNumber{0}) {
    if (outcome != Outcome::done) pending.reply.clear();
    around_.answer(pending.to, {.id = pending.id,
                                .attempt = pending.attempt,
                                .outcome = outcome,
                                .reply = std::move(pending.reply)});
    return;
  }
  if (pending.is_read) --tickets_;
  if (outcome == Outcome::done) note_done(pending.ticket.connection, pending.run);
  if (tickets_ == 0) last_done_.clear();
  around_.settle(index_, pending.ticket, outcome, std::move(pending.reply));
}

void Leadership::give_up(Pending& pending, bool may_ask_again) {
  const bool is_ticket = pending.to == NodeNumber{0};
  if (is_ticket && (!may_ask_again || is_overtaken(pending))) pending.reply.clear();
  finish(pending, pending.is_read ? Outcome::refused : Outcome::uncertain);
}

// Asked again it would see what its connection changed behind it, or more than that has read there.
bool Leadership::is_overtaken(const Pending& pending) const {
  const auto last = last_done_.find(pending.ticket.connection);
  return last != last_done_.end() && last->second > pending.run &&
         !QUORIS_PLANTED("data: a request is asked again behind a later one");
}

void Leadership::refuse(NodeNumber to, const Request& request, Outcome outcome) {
  around_.answer(to,
                 {.id = request.id, .attempt = request.attempt, .outcome = outcome, .reply = {}});
}

// --- takeover -----------------------------------------------------------------------------------

void Leadership::on_standing(NodeNumber from, const Standing& message) {
  standings_[from] = message;
  followers_[from].is_in_line = false;
  followers_[from].known = message.mark.place.count;
  if (phase_ == Phase::gathering) {
    decide();
  } else if (phase_ >= Phase::begun && (topology::contains(entry_.replicas, from) ||
                                        topology::contains(entry_.future, from))) {
    copy_.giver().give(from, message.request, message.mark, message.keys);
  }
}

Leadership::Choice Leadership::choose(bool with_shortened) const {
  std::vector<std::pair<NodeNumber, const Mark*>> marks;
  Choice choice;
  for (const NodeNumber node : entry_.replicas) {
    const auto standing = standings_.find(node);
    if (node == around_.self()) {
      marks.emplace_back(node, &copy_.mark());
    } else if (standing != standings_.end()) {
      marks.emplace_back(node, &standing->second.mark);
    } else if (is_gone(around_.map(), node) &&
               !QUORIS_PLANTED("data: a removed node is waited for")) {
      ++choice.answered;
      ++choice.lacking;
    } else if (topology::is_removed(around_.map(), *around_.map().find(node))) {
      ++choice.removed;
    }
  }
  for (const auto& [node, mark] : marks) {
    if (mark->state == CopyState::partial || (!mark->is_whole() && !with_shortened)) continue;
    // Of equal ones the primary's own, which needs no fetching.
    const bool is_better = is_above(mark->place, choice.place) || node == around_.self();
    if (choice.best != NodeNumber{0} && (is_above(choice.place, mark->place) || !is_better)) {
      continue;
    }
    choice.best = node;
    choice.place = mark->place;
  }
  for (const auto& [node, mark] : marks) {
    ++choice.answered;
    // It may have acknowledged more than it has: that has to stand in the best one.
    const bool counts = mark->is_whole() ||
                        (choice.best != NodeNumber{0} && mark->claim <= choice.place) ||
                        QUORIS_PLANTED("data: a shortened copy counts in a takeover");
    ++(counts ? choice.counted : choice.lacking);
    const bool is_blank = mark->state == CopyState::partial && mark->claim == Place();
    ++(counts || is_blank ? choice.sure : choice.damaged);
  }
  return choice;
}

void Leadership::decide() {
  if (phase_ != Phase::gathering || copy_.is_installing()) return;
  size_t majority = entry_.replicas.size() / 2 + 1;
  if (QUORIS_PLANTED("data: one copy decides a takeover")) majority = 1;
  const Choice choice = choose(false);
  const size_t needed = QUORIS_PLANTED("data: a majority is enough where none is whole")
                            ? majority
                            : entry_.replicas.size();
  if (choice.best != NodeNumber{0} && choice.counted >= majority) {
    take(choice);
  } else if (choice.answered >= needed || can_skip_removed(choice)) {
    choose_the_rest(choice.lacking);
  }
}

// Only removed nodes have not answered, and every majority includes a replica that vouches for all
// it has acknowledged. With an even number of replicas half of them are enough for that.
bool Leadership::can_skip_removed(const Choice& choice) const {
  const size_t replicas = entry_.replicas.size();
  return choice.answered + choice.removed == replicas && 2 * choice.sure >= replicas;
}

bool Leadership::is_held_by_damage() const {
  return phase_ == Phase::gathering && choose(false).damaged > 0;
}

// Too few copies are sure to have what was answered, and no other one will come.
void Leadership::choose_the_rest(size_t lacking) {
  if (copy_.mark().claim != Place()) QUORIS_REACHED("data: a takeover lacks a complete majority");
  const bool had_data = std::ranges::any_of(
      standings_, [](const auto& standing) { return standing.second.mark.claim != Place(); });
  const Choice choice = choose(true);
  // A majority of removed nodes may have answered writes that no other node has heard of.
  const auto gone = static_cast<size_t>(std::ranges::count_if(
      entry_.replicas, [this](NodeNumber node) { return is_gone(around_.map(), node); }));
  const bool is_lost = choice.best != NodeNumber{0} || had_data || copy_.mark().claim != Place() ||
                       gone > entry_.replicas.size() / 2;
  if (is_lost && lacking > entry_.replicas.size() / 2) around_.report_loss(index_);
  if (choice.best != NodeNumber{0}) return take(choice);
  // None has ever had anything, or what there was is gone.
  begin();
}

void Leadership::take(const Choice& choice) {
  // All other replicas will discard what the chosen one lacks.
  const auto loses_nothing = [&](NodeNumber node) {
    const auto standing = standings_.find(node);
    if (node != around_.self() && standing == standings_.end()) return true;
    const Mark& mark = node == around_.self() ? copy_.mark() : standing->second.mark;
    return !mark.is_whole() || mark.place <= choice.place;
  };
  QUORIS_INVARIANT(std::ranges::all_of(entry_.replicas, loses_nothing));
  if (choice.best == around_.self()) return begin();
  fetch(choice.best, choice.place);
}

void Leadership::fetch(NodeNumber from, const Place& place) {
  QUORIS_INVARIANT(phase_ == Phase::gathering);
  QUORIS_REACHED("data: a new primary fetches from a replica");
  phase_ = Phase::fetching;
  giver_ = from;
  // What was inherited may not stand in the copy that is fetched.
  for (Pending& pending : pending_) give_up(pending, true);
  pending_.clear();
  around_.send(from, Fetch{.where = {.partition = index_, .epoch = entry_.epoch},
                           .request = copy_.begin_fetch(),
                           .of = place,
                           .mark = copy_.mark(),
                           .keys = around_.copies().size(index_)});
}

void Leadership::on_fetched() {
  if (phase_ == Phase::fetching) begin();
}

void Leadership::on_restart(NodeNumber node) {
  // Its next process numbers requests anew, and would take an answer for one to its own.
  std::erase_if(pending_, [node](const Pending& one) {
    return one.to == node && !QUORIS_PLANTED("data: the next process gets the last one's answers");
  });
  held_up_.erase(node);
  std::erase_if(waiting_, [&](const Waiting& one) {
    if (one.from == node) waiting_bytes_ -= one.request.content.size();
    return one.from == node;
  });
  standings_.erase(node);
  followers_[node].is_in_line = false;
  if (phase_ != Phase::fetching || giver_ != node) return;
  QUORIS_REACHED("data: the source of a fetch restarts");
  phase_ = Phase::gathering;
  decide();
}

void Leadership::begin() {
  QUORIS_INVARIANT(phase_ < Phase::begun);
  phase_ = Phase::begun;
  copy_.begin_epoch(entry_.epoch);
  first_ = copy_.mark().place.count;
  began_us_ = around_.now_us();
  answered_ = first_;
  for (const auto& [node, standing] : standings_) {
    if (topology::contains(entry_.replicas, node) || topology::contains(entry_.future, node)) {
      copy_.giver().give(node, standing.request, standing.mark, standing.keys);
    }
  }
  try_to_serve();
}

void Leadership::on_predecessors_gone() {
  wait_until_us_ = 0;
  try_to_serve();
}

void Leadership::try_to_serve() {
  if (phase_ != Phase::begun || around_.now_us() < wait_until_us_) return;
  phase_ = Phase::active;
  serve_waiting();
}

void Leadership::serve_waiting() {
  std::deque<Waiting> waiting;
  waiting.swap(waiting_);
  waiting_bytes_ = 0;
  held_up_.clear();
  waits_for_room_ = false;
  for (const Waiting& one : waiting) {
    // Other requests get here only when there is room; these may have waited for a while.
    const bool is_next = is_open() && !one.is_offer && !held_up_.contains(one.from);
    if (is_next && !around_.has_room_for(one.from, one.request)) {
      held_up_.insert(one.from);
      waits_for_room_ = true;
    }
    admit(one);
  }
}

void Leadership::tick() {
  const uint64_t patience_us = kFetchSilenceUs << std::min(given_up_, kFetchDoublings);
  const bool is_silent =
      around_.now_us() > copy_.heard_us() + patience_us && !around_.is_receiving(giver_);
  if (phase_ == Phase::fetching && is_silent) {
    QUORIS_REACHED("data: a fetch times out");
    ++given_up_;
    // Whoever is silent has to say again where it stands.
    standings_.erase(giver_);
    phase_ = Phase::gathering;
  }
  decide();
  try_to_serve();
  if (is_holding_ && around_.now_us() > holds_until_us_) {
    QUORIS_REACHED("data: a handover times out");
    is_holding_ = false;
    serve_waiting();
  }
  if (waits_for_room_) serve_waiting();
  serve_held_up();
  time_out_pending();
  // A question is lost with the process that was asked.
  const bool asks =
      std::ranges::any_of(pending_, [](const Pending& one) { return one.round != 0; });
  if (asks) static_cast<void>(around_.ask_round(index_));
  release();
}

// Replicas that work through a backlog, or that are busy, are waited for.
void Leadership::time_out_pending() {
  const bool has_progressed = std::exchange(has_progressed_, false);
  if (pending_.empty()) return;
  const uint64_t now_us = around_.working_us();
  const auto since_us = [this] { return std::max(pending_.front().since_us, progress_us_); };
  progress_us_ = has_progressed ? now_us : std::min(now_us, since_us() + around_.paused_us(index_));
  while (!pending_.empty() && now_us > since_us() + member::kRequestUs) {
    give_up(pending_.front(), false);
    pending_.pop_front();
  }
}

// --- requests -----------------------------------------------------------------------------------

void Leadership::on_offer(NodeNumber from, const Offer& offer) {
  admit({.from = from,
         .request = {.where = offer.where,
                     .id = offer.stamp,
                     .attempt = offer.attempt,
                     .content = offer.batch},
         .is_offer = true});
}

void Leadership::admit(const Waiting& waiting) {
  const Request& request = waiting.request;
  // A hint's client has its answer, so its next commands would overtake a hint that waits or is
  // refused. The hint overtakes nothing: its connection had no request open in this partition.
  if (is_open() && waiting.is_offer && !QUORIS_PLANTED("data: a hint waits like a request")) {
    return serve(waiting);
  }
  if (is_open() && !held_up_.contains(waiting.from)) {
    if (!has_room() || QUORIS_FAULT_POINT("data: the primary is overloaded")) {
      return refuse(waiting.from, request);
    }
    const bool needs_all = !waiting.is_offer && request.write == Level::all && !request.is_read;
    if (!needs_all || can_write_all()) return serve(waiting);
    if (lacks_since_us_ == 0) lacks_since_us_ = around_.now_us();
    // It could not end well, and is surely not done as long as it has not begun.
    if (is_copy_given_up()) return refuse(waiting.from, request, Outcome::hopeless);
    held_up_.insert(waiting.from);
  }
  if (waiting_.size() >= kWaitingMax || waiting_bytes_ >= kWaitingBytesMax) {
    return refuse(waiting.from, request);
  }
  waiting_.push_back(waiting);
  waiting_bytes_ += request.content.size();
}

bool Leadership::withdraw_own(uint64_t id) {
  const auto found = std::ranges::find_if(waiting_, [&](const Waiting& one) {
    return one.from == around_.self() && !one.is_offer && one.request.id == id;
  });
  if (found == waiting_.end()) return false;
  waiting_bytes_ -= found->request.content.size();
  waiting_.erase(found);
  return true;
}

bool Leadership::is_copy_given_up() const {
  return around_.now_us() > lacks_since_us_ + kLackingUs;
}

void Leadership::serve_held_up() {
  if (lacks_since_us_ == 0) return;
  const bool can_go_on = can_write_all();
  // First: a copy may lack again by the time a write is served, which is then held up anew.
  if (can_go_on) lacks_since_us_ = 0;
  if (is_open() && !held_up_.empty() && (can_go_on || is_copy_given_up())) serve_waiting();
}

bool Leadership::has_room() const {
  return pending_.size() < kPendingMax && unanswered_bytes() < kPendingBytesMax;
}

void Leadership::serve(const Waiting& waiting) {
  const auto& [from, request, is_offer] = waiting;
  QUORIS_INVARIANT(is_open());
  QUORIS_INVARIANT(request.where.epoch == entry_.epoch);
  // Nobody waits any more for the removals that such a write could undo.
  if (is_offer && around_.map().find(from) == nullptr) return;
  Pending pending{.to = from,
                  .ticket = {},
                  .id = request.id,
                  .attempt = request.attempt,
                  .since_us = around_.working_us(),
                  .reply = {}};
  const LocalRun ran{.before = copy_.mark().place.count,
                     .read = request.read,
                     .write = request.write,
                     .is_read = request.is_read};
  if (is_offer) {
    pending.reply = around_.offers().take(index_, request.content) ? "1" : "0";
    // The write, or what it lost against.
    pending.needs = copy_.mark().place.count;
    if (QUORIS_PLANTED("data: an offer is answered at once")) pending.needs = 0;
    pending_.push_back(std::move(pending));
    return;
  }
  around_.executor().note_origin(from);
  around_.executor().execute(index_, request.content, pending.reply);
  pending.traced = around_.executor().take_traced();
  note_ran(pending, ran);
  if (!request.is_read && QUORIS_PLANTED("data: a write without effect is answered as a write")) {
    pending.is_read = false;
  }
  ask_if_needed(pending);
  pending_bytes_ += pending.bytes();
  pending_.push_back(std::move(pending));
}

void Leadership::note_ran(Pending& pending, const LocalRun& ran) const {
  pending.needs = copy_.mark().place.count;
  pending.is_read = pending.needs == ran.before;
  if (!pending.is_read) pending.change_bytes = last_change_bytes_;
  if (Watcher::installed != nullptr && pending.is_read) [[unlikely]] {
    pending.watched = Watcher::installed->on_read(around_.self());
  }
  if (QUORIS_PLANTED("data: a write without effect is answered at the read level")) {
    pending.level = pending.is_read ? ran.read : ran.write;
  } else if (ran.is_read) {
    pending.level = ran.read;
  } else if (pending.is_read || around_.executor().has_only_read()) {
    // The reply reports what the command saw, and the client takes it for an acknowledged write.
    pending.level = stricter(ran.read, ran.write);
  } else {
    pending.level = ran.write;
  }
}

void Leadership::ask_if_needed(Pending& pending) {
  if (!pending.is_read || pending.level < Level::quorum) return;
  if (pending.level != Level::strong || !around_.has_lease(around_.now_us())) {
    pending.round = around_.ask_round(index_);
  }
}

bool Leadership::is_settled(const LocalRun& ran, uint64_t connection, uint64_t now_us) {
  Pending pending;
  note_ran(pending, ran);
  ++runs_;
  if (!pending.is_read) note_done(connection, runs_);
  if (!may_answer(pending, now_us)) return false;
  note_done(connection, runs_);
  note_answered(pending);
  if (!pending.is_read) {
    around_.tell(LogTopic::replication, "partition {}: change {} is answered at once", raw(index_),
                 pending.needs);
  }
  return true;
}

void Leadership::note_answered(const Pending& pending) {
  QUORIS_INVARIANT(is_active());
  QUORIS_INVARIANT(pending.needs <= copy_.mark().place.count);
  answered_ = std::max(answered_, pending.needs);
  if (Watcher::installed != nullptr) [[unlikely]] {
    Watcher::installed->on_reply(
        index_, entry_, {.level = pending.level, .count = pending.needs, .read = pending.watched});
  }
  if (pending.level < Level::quorum) return;
  promised_.by_quorum = std::max(promised_.by_quorum.value_or(0), pending.needs);
  if (pending.level != Level::all) return;
  promised_.by_all = std::max(promised_.by_all.value_or(0), pending.needs);
}

void Leadership::note_request(uint64_t connection) { note_done(connection, ++runs_); }

void Leadership::note_done(uint64_t connection, uint64_t run) {
  if (tickets_ == 0) return;
  uint64_t& last = last_done_[connection];
  last = std::max(last, run);
}

void Leadership::settle_later(const LocalRun& ran, const Ticket& ticket, std::string&& content) {
  Pending pending{.ticket = ticket,
                  .run = runs_,
                  .since_us = around_.working_us(),
                  .reply = std::move(content)};
  note_ran(pending, ran);
  if (pending.is_read) {
    ++tickets_;
  } else {
    pending.reply.clear();
  }
  ask_if_needed(pending);
  pending_bytes_ += pending.bytes();
  pending_.push_back(std::move(pending));
}

void Leadership::note_owing(NodeNumber node, uint64_t count) {
  Follower& follower = followers_[node];
  if (follower.acknowledged >= count) follower.owes_since_us = around_.now_us();
}

void Leadership::send_change(uint64_t count, const std::string& batch) {
  QUORIS_INVARIANT(is_active());
  QUORIS_INVARIANT(count == copy_.mark().place.count);
  last_change_bytes_ = std::min(batch.size(), kChangeWeightMax);
  for (const NodeNumber node : entry_.replicas) note_owing(node, count);
  for (const NodeNumber node : entry_.future) note_owing(node, count);
  const auto bytes = std::make_shared<const std::string>(
      encode_change({.partition = index_, .epoch = entry_.epoch}, count, batch));
  for (const NodeNumber node : entry_.replicas) {
    if (node != around_.self()) around_.send_change(node, bytes);
  }
  for (const NodeNumber node : entry_.future) {
    const bool is_told = node == around_.self() || topology::contains(entry_.replicas, node);
    if (!is_told) around_.send_change(node, bytes);
  }
}

std::vector<NodeNumber> Leadership::followed_by() const {
  std::vector<NodeNumber> nodes;
  for (const auto& [node, follower] : followers_) {
    const bool is_self = node == around_.self();
    if (follower.is_in_line && !is_self && around_.is_linked(node)) nodes.push_back(node);
  }
  return nodes;
}

size_t Leadership::compare_copies() {
  if (!is_active()) return 0;
  const Digest digest{.where = {.partition = index_, .epoch = entry_.epoch},
                      .count = copy_.mark().place.count,
                      .digest = around_.copies().digest(index_)};
  size_t asked = 0;
  for (const NodeNumber node : followed_by()) {
    if (!around_.has_heard(node)) continue;
    around_.send(node, digest);
    ++asked;
  }
  return asked;
}

void Leadership::on_contents(NodeNumber from, const Contents& held) {
  if (!is_active() || outvoted_by_) return;
  contradictions_.insert_or_assign(from, held);
  const auto agrees = [&](NodeNumber node) {
    const auto said = contradictions_.find(node);
    return said != contradictions_.end() && said->second == held;
  };
  if (!is_majority(entry_.replicas, agrees)) return;
  outvoted_by_ = from;
  around_.log(
      fmt::format("Partition {}: a value in this node's memory differs from that of most copies; "
                  "node {} is to lead",
                  raw(index_), raw(from)));
}

// --- replies ------------------------------------------------------------------------------------

uint64_t Leadership::acknowledged_by(NodeNumber node) const {
  const auto found = followers_.find(node);
  return found == followers_.end() ? 0 : found->second.acknowledged;
}

void Leadership::on_acknowledged(NodeNumber from, uint64_t count) {
  QUORIS_PEER_INVARIANT(phase_ >= Phase::begun);
  QUORIS_PEER_INVARIANT(count <= copy_.mark().place.count);
  Follower& follower = followers_[from];
  if (count >= follower.acknowledged) follower.owes_since_us = around_.now_us();
  follower.acknowledged = std::max(follower.acknowledged, count + 1);
  follower.known = count;
  follower.is_in_line = true;
  if (from != around_.self()) {
    around_.tell(LogTopic::replication, "partition {}: node {} has all up to change {}",
                 raw(index_), raw(from), count);
  }
  count_quorum();
  // Its own come when the turn is over: then nothing runs any more before the next.
  if (from != around_.self()) serve_held_up();
}

// What a majority of them has, as in Follower.
uint64_t Leadership::held_by_majority(const std::vector<NodeNumber>& nodes) const {
  std::vector<uint64_t> held;
  held.reserve(nodes.size());
  for (const NodeNumber node : nodes) held.push_back(acknowledged_by(node));
  const auto middle = held.begin() + static_cast<ptrdiff_t>(held.size() / 2);
  std::ranges::nth_element(held, middle, std::greater<>());
  return *middle;
}

void Leadership::count_quorum() {
  on_quorum_ = held_by_majority(entry_.replicas);
  if (newcomers_count_) on_quorum_ = std::min(on_quorum_, held_by_majority(entry_.future));
}

template <class Has>
bool Leadership::is_majority(const std::vector<NodeNumber>& nodes, const Has& has) const {
  return static_cast<size_t>(std::ranges::count_if(nodes, has)) > nodes.size() / 2;
}

bool Leadership::is_quorum(uint64_t count) const {
  if (QUORIS_PLANTED("data: a reply does not wait for a quorum")) return true;
  return on_quorum_ > count;
}

bool Leadership::is_confirmed(uint64_t round) const {
  if (QUORIS_PLANTED("data: a read asks nobody for a newer epoch")) return true;
  const auto has = [&](NodeNumber node) {
    return node == around_.self() || around_.has_confirmed(node, round);
  };
  return is_majority(entry_.replicas, has) &&
         (!newcomers_count_ || is_majority(entry_.future, has));
}

bool Leadership::may_answer(const Pending& pending, uint64_t now_us) const {
  const auto has = [&](NodeNumber node) { return acknowledged_by(node) > pending.needs; };
  switch (pending.level) {
    case Level::any:
    case Level::one:
      // What a quorum has is as safe, and this node's disk may fail.
      return has(around_.self()) || is_quorum(pending.needs);
    case Level::all:
      if (!std::ranges::all_of(entry_.replicas, has)) return false;
      if (newcomers_count_ && !std::ranges::all_of(entry_.future, has)) return false;
      break;
    case Level::quorum:
    case Level::strong:
      if (!is_quorum(pending.needs)) return false;
      break;
  }
  if (!pending.is_read) return true;
  // By a lease that held behind the read.
  if (pending.level == Level::strong && around_.has_lease(now_us)) return true;
  if (pending.level == Level::strong && QUORIS_PLANTED("data: a lease never ends")) return true;
  const bool is_alone = entry_.replicas.size() == 1 && !entry_.is_moving();
  return is_alone || (pending.round != 0 && is_confirmed(pending.round));
}

void Leadership::release() {
  if (!is_active()) return;
  const uint64_t now_us = pending_.empty() ? 0 : around_.now_us();
  const auto answer = [this, now_us](Pending& pending) {
    if (!may_answer(pending, now_us)) {
      const bool lost_lease =
          pending.is_read && pending.level == Level::strong && pending.round == 0;
      if (lost_lease && !around_.has_lease(now_us)) pending.round = around_.ask_round(index_);
      return false;
    }
    note_answered(pending);
    finish(pending, Outcome::done);
    return true;
  };
  has_progressed_ = has_progressed_ || (!pending_.empty() && may_answer(pending_.front(), now_us));
  std::erase_if(pending_, answer);
  pending_bytes_.set(0);
  for (const Pending& pending : pending_) pending_bytes_ += pending.bytes();
  const auto awaits_round = [](const Pending& one) { return one.round != 0; };
  if (std::ranges::any_of(pending_, awaits_round)) around_.await_round(index_);
  follow_move();
  follow_handover();
}

void Leadership::hold() {
  holds_until_us_ = around_.now_us() + kHoldUs;
  is_holding_ = true;
}

void Leadership::hand_over(NodeNumber to) {
  if (!is_active() || is_holding_) return;
  if (holds_until_us_ != 0 && around_.now_us() < holds_until_us_ + kBetweenHoldsUs) return;
  // The partition would stand still until its copy has come into line.
  if (!lag_of(to)) return;
  hold();
  hands_over_ = true;
  follow_handover();
}

void Leadership::follow_handover() {
  // A write at ONE may have been answered that no other copy has yet.
  if (!hands_over_ || !pending_.empty() || !is_quorum(answered_)) return;
  hands_over_ = false;
  if (is_holding_) around_.report_drained(index_, entry_.epoch);
}

void Leadership::follow_move() {
  if (!entry_.is_moving() || is_reported_) return;
  if (first_ > 0 && is_slow_move(entry_) && around_.now_us() < began_us_ + kSlowMoveUs) return;
  const auto is_in = [this](uint64_t count) {
    return [this, count](NodeNumber node) { return acknowledged_by(node) > count; };
  };
  const std::vector<NodeNumber> awaited = topology::awaited_replicas(around_.map(), entry_);
  if (!std::ranges::all_of(awaited, is_in(first_))) return;
  newcomers_count_ = !QUORIS_PLANTED("data: newcomers never count");
  count_quorum();
  const bool have_all = is_majority(awaited, is_in(answered_)) ||
                        QUORIS_PLANTED("data: a move ends before newcomers have what was answered");
  if (!have_all) return;
  // Where this node stays the primary, what is under way goes on in the next epoch.
  if (!topology::contains(entry_.future, around_.self())) {
    if (holds_until_us_ == 0) hold();
    if (is_holding_ && !pending_.empty()) return;
  }
  QUORIS_INVARIANT(newcomers_count_);
  is_reported_ = true;
  if (Watcher::installed != nullptr) Watcher::installed->on_move_complete(index_, entry_);
  around_.report_move(index_, entry_.epoch);
}

}  // namespace quoris::data
