#include "cluster/data/coordinator.h"

#include <algorithm>

#include "base/fault_point.h"
#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/data/slow_moves.h"
#include "cluster/data/watcher.h"

namespace quoris::data {

namespace {

// An old primary that says nothing for so long after a new epoch is not heard any more. Less:
// writes end as uncertain where a busy node gives partitions away. More: they wait longer for a
// dead one.
constexpr uint64_t kSilenceUs = 100'000;

// The same for an old primary that still has a link. It may have begun a long command, so this
// exceeds the 100 ms after which a busy node says so (member/busy_nodes.cc).
constexpr uint64_t kLinkedSilenceUs = 250'000;

// A long command at either end lets the data link time out while answers wait behind it. The bus
// reconnects within its longest backoff and a handshake.
constexpr uint64_t kReconnectUs = 2'000'000;

// A read that the primary has not answered for so long is asked of the copies, each time anew.
// Less: copies read where a primary is only busy.
constexpr uint64_t kReadPatienceUs = 100'000;

// Before a request is given again to the same primary that refused it.
constexpr uint64_t kPauseUs = 20'000;

}  // namespace

void Coordinator::submit(Command command, Ended ended) {
  const LaneKey key(command.partition, command.connection);
  const uint64_t working_us = way_.working_us();
  const uint64_t due_us = working_us + command.timeout_us;
  const uint64_t now_us = way_.now_us();
  Open request{.id = ++last_id_,
               .command = std::move(command),
               .ended = std::move(ended),
               .executor = {},
               .held_us = now_us - working_us,
               .due_us = due_us,
               .copies_asked_us = now_us,
               .agreement = {}};
  lane_of_.emplace(request.id, key);
  Lane& lane = lanes_[key];
  lane.requests.push_back(std::move(request));
  const topology::Partition* entry =
      FaultPoints::installed != nullptr ? way_.entry(key.first) : nullptr;
  const bool is_early =
      QUORIS_FAULT_POINT(kEarlyAgreementPoint) || (entry != nullptr && is_slow_move(*entry));
  // The replicas get a head start, or the primary would nearly always answer first.
  if (is_early && may_agree(lane)) lane.requests.back().not_before_us = way_.now_us() + kPauseUs;
  pump(lane);
  if (is_early) ask_copies(key.first, lane);
}

template <class Is>
bool Coordinator::has_any(const LaneKey& key, const Is& is) const {
  const auto lane = lanes_.find(key);
  return lane != lanes_.end() && std::ranges::any_of(lane->second.requests, is, &Open::command);
}

bool Coordinator::has_open_command(PartitionIndex partition, uint64_t connection) const {
  return has_any({partition, connection}, [](const Command& one) { return !one.is_probe; });
}

bool Coordinator::has_open_write(PartitionIndex partition, uint64_t connection) const {
  return has_any({partition, connection}, [](const Command& one) { return !one.is_read; });
}

void Coordinator::give_up_reads(PartitionIndex partition, uint64_t connection) {
  const auto lane = lanes_.find({partition, connection});
  if (lane == lanes_.end()) return;
  for (Open& request : lane->second.requests) request.is_given_up = true;
}

std::map<NodeNumber, std::vector<uint64_t>> Coordinator::abandon_reads(uint64_t connection,
                                                                       uint16_t partitions) {
  std::map<NodeNumber, std::vector<uint64_t>> sent;
  for (uint16_t i = 0; i < partitions; ++i) {
    const auto lane = lanes_.find({PartitionIndex{i}, connection});
    if (lane == lanes_.end()) continue;
    for (Open& request : lane->second.requests) {
      if (!request.command.is_read) continue;
      request.is_given_up = true;
      if (request.is_sent) sent[request.executor.node].push_back(request.id);
    }
  }
  return sent;
}

Coordinator::Open* Coordinator::find(const LaneKey& key, uint64_t id) {
  const auto lane = lanes_.find(key);
  if (lane == lanes_.end()) return nullptr;
  const auto found = std::ranges::find(lane->second.requests, id, &Open::id);
  return found == lane->second.requests.end() ? nullptr : &*found;
}

void Coordinator::pump(Lane& lane) {
  if (lane.requests.empty()) return;
  const topology::Partition* entry = way_.entry(lane.requests.front().command.partition);
  if (entry == nullptr || !way_.is_current(entry->primary)) return;
  if (!way_.has_offered(lane.requests.front().command.partition)) return;
  const bool is_settled = std::ranges::none_of(lane.requests, [&](const Open& request) {
    return request.is_sent && request.epoch != entry->epoch;
  });
  if (!is_settled && !QUORIS_PLANTED("data: a request overtakes those of the last epoch")) return;
  for (Open& request : lane.requests) {
    if (request.is_sent || request.is_given_up) continue;
    if (way_.now_us() < request.not_before_us || is_blocked(request)) return;
    const bool is_passed = request.attempt > 0 && request.id < lane.executed;
    if (is_passed && !QUORIS_PLANTED("data: a request is asked again behind a later one")) {
      continue;  // tick() ends it
    }
    // What is out behind it may be executed yet.
    const bool is_overtaken =
        request.attempt > 0 && std::ranges::any_of(lane.requests, [&](const Open& other) {
          return other.is_sent && other.id > request.id;
        });
    if (is_overtaken) return;
    if (request.attempt > 0) QUORIS_REACHED("data: a request is sent again");
    QUORIS_INVARIANT(entry->epoch >= request.epoch);
    request.is_sent = true;
    request.epoch = entry->epoch;
    request.executor = entry->primary;
    request.sent_us = way_.now_us();
    request.outdated_us = 0;
    request.met_busy_executor = request.awaits_link = false;
    request.position =
        way_.send(entry->primary.node,
                  {.where = {.partition = request.command.partition, .epoch = entry->epoch},
                   .id = request.id,
                   .attempt = ++request.attempt,
                   .read = request.command.read,
                   .write = request.command.write,
                   .is_read = request.command.is_read,
                   .content = request.command.content});
  }
}

void Coordinator::settle(const LaneKey& key, uint64_t id, Outcome outcome, std::string&& reply) {
  const auto found = lanes_.find(key);
  Lane& lane = found->second;
  const auto request = std::ranges::find(lane.requests, id, &Open::id);
  // A read leaves nothing behind that anybody could be uncertain of.
  if (request->command.is_read && outcome == Outcome::uncertain) outcome = Outcome::refused;
  const bool is_refused = outcome != Outcome::done && outcome != Outcome::uncertain;
  if (!is_refused) lane.executed = std::max(lane.executed, id);
  const Ended ended = std::move(request->ended);
  lane.requests.erase(request);
  lane_of_.erase(id);
  if (lane.requests.empty()) {
    lanes_.erase(found);
  } else {
    pump(lane);
  }
  ended(outcome, std::move(reply));
}

void Coordinator::on_answer(Answer answer) {
  QUORIS_PEER_INVARIANT(answer.id <= last_id_);
  const auto known = lane_of_.find(answer.id);
  if (known == lane_of_.end()) return;
  const LaneKey key = known->second;
  Open* request = find(key, answer.id);
  if (!request->is_sent || request->attempt != answer.attempt) return;
  // Only one primary's queue keeps a connection's order: nothing behind it is in another epoch.
  QUORIS_INVARIANT(lanes_.at(key).requests.back().epoch <= request->epoch);
  if (answer.outcome == Outcome::done) {
    uint64_t& oldest = completed_.try_emplace(request->executor.node, answer.id).first->second;
    oldest = std::min(oldest, answer.id);
  }
  if (answer.outcome != Outcome::refused) {
    return settle(key, answer.id, answer.outcome, std::move(answer.reply));
  }
  request->is_sent = false;
  const topology::Partition* entry = way_.entry(request->command.partition);
  if (entry != nullptr && entry->epoch == request->epoch) {
    request->not_before_us = way_.now_us() + kPauseUs;
  }
  pump(lanes_.at(key));
}

// --- reads while the primary is silent ----------------------------------------------------------

bool Coordinator::may_agree(const Lane& lane) {
  const Command& command = lane.requests.front().command;
  // Replicas would show a later write of the connection, also one that has been answered.
  const bool is_passed = lane.requests.front().id < lane.executed;
  const bool is_alone = (lane.requests.size() == 1 && !is_passed) ||
                        QUORIS_PLANTED("data: copies answer in front of others");
  const bool may_ask = !command.key.empty() || command.has_keys;
  return is_alone && command.is_read && command.read != Level::all && may_ask;
}

void Coordinator::ask_copies(PartitionIndex partition, Lane& lane) {
  if (!may_agree(lane)) return;
  Open& request = lane.requests.front();
  const topology::Partition* entry = way_.entry(partition);
  if (entry == nullptr) return;
  const uint64_t patience_us = QUORIS_LIMIT(kEarlyAgreementPoint, kReadPatienceUs, 0);
  if (way_.now_us() < request.copies_asked_us + patience_us && !is_slow_move(*entry)) return;
  request.copies_asked_us = way_.now_us();
  request.agreement.clear();
  way_.ask_copies({.where = {.partition = partition, .epoch = entry->epoch},
                   .id = request.id,
                   .key = request.command.key,
                   .content = request.command.content});
}

void Coordinator::on_copy_answer(NodeNumber from, CopyAnswer answer) {
  QUORIS_PEER_INVARIANT(answer.place.synced == answer.where.epoch);
  const auto known = lane_of_.find(answer.id);
  if (known == lane_of_.end()) return;
  const LaneKey key = known->second;
  const topology::Partition* entry = way_.entry(key.first);
  const bool is_of_epoch = entry != nullptr && entry->epoch == answer.where.epoch;
  const uint64_t id = answer.id;
  if (!is_of_epoch || !may_agree(lanes_.at(key)) || lanes_.at(key).requests.front().id != id)
    return;
  Open& request = *find(key, id);
  // Only copies at the same place surely have the same values of all its keys.
  if (request.command.has_keys) answer.version = 0;
  const std::string* reply = request.agreement.add(from, std::move(answer), *entry);
  if (reply == nullptr) return;
  QUORIS_INVARIANT(request.command.is_read);
  QUORIS_REACHED("data: replicas answer a read by agreement");
  if (Watcher::installed != nullptr) {
    Watcher::installed->on_agreement(key.first, *entry, request.agreement.position(from));
  }
  ++agreed_;
  take_back(request);
  settle(key, id, Outcome::done, std::string(*reply));
}

bool Coordinator::take_back(Open& request) {
  if (!request.is_sent) return true;
  if (!way_.take_back(request.command.partition, request.executor, request.position)) return false;
  QUORIS_REACHED("data: a request is taken back before it has left");
  return true;
}

bool Coordinator::is_blocked(const Open& request) const {
  const Command& command = request.command;
  return way_.is_blocked(command.partition, command.is_read ? command.read : command.write);
}

void Coordinator::extend(Open& request, const topology::Partition& entry, uint64_t working_us) {
  const uint64_t latest_us = working_us + request.command.timeout_us;
  // Only older requests count as progress: there are finitely many, so the wait ends.
  const auto completed = completed_.find(entry.primary.node);
  const bool is_queued = completed != completed_.end() && completed->second < request.id;
  request.due_us =
      is_queued ? latest_us
                : std::min(latest_us, request.due_us + way_.paused_us(request.command.partition));
}

void Coordinator::on_withdrawn(const topology::Primary& executor,
                               const member::Withdrawal& withdrawal) {
  for (auto& [key, lane] : lanes_) {
    for (Open& request : lane.requests) {
      const bool is_within =
          request.position > withdrawal.after && request.position <= withdrawal.last;
      if (is_within && request.executor == executor) request.is_sent = false;
    }
  }
}

void Coordinator::lose(const LaneKey& key, Open& request) {
  // A read that has run for long may be an endless script, which would block the next primary too.
  const bool may_repeat = request.command.is_read
                              ? way_.now_us() <= request.sent_us + request.command.timeout_us
                              : QUORIS_PLANTED("data: a write is sent twice");
  if (!take_back(request) && !may_repeat) return settle(key, request.id, Outcome::uncertain, {});
  request.is_sent = false;
  ++request.attempt;  // an answer that comes after all is to the one before
}

// One that gives the partition away has let requests wait, and refuses them when it knows of the
// new epoch, which may be later than here.
bool Coordinator::is_lost(Open& request, const topology::Partition& entry, uint64_t working_us) {
  if (request.is_sent && way_.is_busy(request.executor.node)) request.met_busy_executor = true;
  if (!request.is_sent || entry.epoch == request.epoch || entry.primary == request.executor) {
    return false;
  }
  const uint64_t now_us = way_.now_us();
  if (request.outdated_us == 0 || way_.is_busy(request.executor.node)) request.outdated_us = now_us;
  const bool is_there = way_.is_current(request.executor) || way_.is_busy(request.executor.node);
  const bool was_busy_here = now_us > working_us + request.held_us + kSilenceUs;
  if (!is_there && (was_busy_here || request.met_busy_executor)) request.awaits_link = true;
  if (request.awaits_link) return now_us > request.outdated_us + kReconnectUs;
  if (is_there) return now_us > request.outdated_us + kLinkedSilenceUs;
  return now_us > request.sent_us + kSilenceUs;
}

void Coordinator::look_again() {
  for (auto& [key, lane] : lanes_) pump(lane);
}

void Coordinator::on_restart(NodeNumber node, BootNumber boot) {
  std::vector<uint64_t> lost;
  for (const auto& [key, lane] : lanes_) {
    for (const Open& request : lane.requests) {
      const bool is_lost =
          request.is_sent && request.executor.node == node && request.executor.boot < boot;
      if (is_lost) lost.push_back(request.id);
    }
  }
  for (const uint64_t id : lost) {
    const LaneKey key = lane_of_.at(id);
    lose(key, *find(key, id));
  }
  look_again();
}

void Coordinator::tick() {
  const uint64_t working_us = way_.working_us();
  std::vector<uint64_t> ended;
  std::vector<uint64_t> lost;
  for (auto& [key, lane] : lanes_) {
    ask_copies(key.first, lane);
    const topology::Partition* entry = way_.entry(key.first);
    for (Open& request : lane.requests) {
      const bool is_passed = !request.is_sent && request.attempt > 0 && request.id < lane.executed;
      if (entry != nullptr) extend(request, *entry, working_us);
      const bool is_over = is_passed || request.is_given_up || working_us > request.due_us;
      if (is_over || (!request.is_sent && is_blocked(request))) {
        ended.push_back(request.id);
      } else if (entry != nullptr && is_lost(request, *entry, working_us)) {
        lost.push_back(request.id);
      }
    }
  }
  completed_.clear();
  for (const uint64_t id : ended) {
    const LaneKey key = lane_of_.at(id);
    Open& request = *find(key, id);
    const Outcome refusal = is_blocked(request) ? Outcome::busy : Outcome::refused;
    settle(key, id, take_back(request) ? refusal : Outcome::uncertain, {});
  }
  for (const uint64_t id : lost) {
    const auto known = lane_of_.find(id);
    if (known != lane_of_.end()) lose(known->second, *find(known->second, id));
  }
  look_again();
}

}  // namespace quoris::data
