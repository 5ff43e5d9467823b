#include "cluster/control/identity/roll_call.h"

#include <algorithm>
#include <utility>

#include "base/hash.h"
#include "base/planted.h"
#include "cluster/bus/bus.h"
#include "cluster/member/contract/timing.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::control {

namespace {

// Longer: a start beside a dead voter takes longer. Shorter: an intact voter is missed, and needs
// an operator when it returns.
constexpr uint64_t kRollCallUs = 1'000'000;
constexpr uint64_t kDoubtfulRollCallUs = 30'000'000;

// Before and between calls. A leader is usually heard sooner, and no election begins that soon.
constexpr uint64_t kRollCallPauseUs = 250'000;
constexpr unsigned kRollCallsMax = 4;

// Larger: forks share a term less often. Smaller: terms stay longer within raft::kTermLeadMax,
// beyond which a new member ignores its leader.
constexpr uint64_t kTermStepMax = 1024;

constexpr raft::LogBase kAboveAllLogs{.index = LogIndex{UINT64_MAX}, .term = Term{UINT64_MAX}};

}  // namespace

void RollCall::run(raft::Raft& raft, bool has_had_lease) {
  raft.set_term_step(term_step(raft.term()));
  if (state_ == State::over) return;
  // The planted bug needs the second vote that a roll call would move to another term.
  if (has_had_lease || topology::start_count(context_.self.file.boot) <= 1 ||
      !peers_.known_map().is_founded() ||
      QUORIS_PLANTED("raft: a vote is sent before it is durable")) {
    state_ = State::over;
    voters_.clear();
  } else if (raft.leader() != raft::kNobody) {
    state_ = State::voting;
  } else if (elapsed_us() >= kRollCallPauseUs) {
    for (const NodeNumber voter : raft.configuration().voters) call(voter, raft);
  }
  if (!claims_whole_log() && std::exchange(has_claimed_log_, false)) {
    for (const auto& [number, voter] : voters_) send(number, raft, false);
  }
  for (auto& [number, voter] : voters_) {
    if (links_.is_up(number, bus::LinkKind::control)) voter.connected_us = context_.now_us();
  }
  if (is_waiting()) end_wait_if_due(raft);
  raft.set_vote_floor(vote_floor());
}

uint64_t RollCall::elapsed_us() const { return began_us_ ? context_.now_us() - *began_us_ : 0; }

// A restored voter may vote twice in one term, and Raft takes entries of the same term and index
// for equal. So an election after a roll call picks a random term.
uint64_t RollCall::term_step(Term term) const {
  const std::vector<uint64_t>& tokens = context_.self.file.tokens;
  if (called_in_ != term || tokens.empty() || QUORIS_PLANTED("restore: a fork reuses a term"))
    return 1;
  return 2 + mix_bits(tokens.back() + raw(term)) % (kTermStepMax - 1);
}

void RollCall::call(NodeNumber number, const raft::Raft& raft) {
  const std::optional<bus::PeerId> peer = links_.find(number);
  if (!peer || !links_.is_up(number, bus::LinkKind::control)) return;
  Voter& voter = voters_[number];
  if (const BootNumber boot = links_.facts(*peer)->boot; voter.boot != boot) {
    voter = {.boot = boot, .calls_left = kRollCallsMax, .committed = voter.committed};
  }
  const uint64_t now_us = context_.now_us();
  if (voter.calls_left == 0 || now_us < voter.call_due_us) return;
  voter.call_due_us = now_us + (kRollCallPauseUs << (kRollCallsMax - voter.calls_left));
  // The last call is repeated during a long wait, because all earlier ones may have been lost.
  if (voter.calls_left > 1 || !is_waiting()) --voter.calls_left;
  send(number, raft, true);
}

// A power cut may have taken the last second of the commit index, but not the entries. The claim is
// limited in time, because it leaves no other candidate.
bool RollCall::claims_whole_log() const {
  return context_.self.is_unconfirmed && state_ != State::over &&
         elapsed_us() < member::kUnconfirmedWaitUs &&
         !QUORIS_PLANTED("restore: a rebooted voter reports only its stored commit index");
}

void RollCall::send(NodeNumber to, const raft::Raft& raft, bool wants_answer) {
  called_in_ = raft.term();
  raft::LogBase own = raft.committed_entry();
  if (claims_whole_log()) {
    has_claimed_log_ = true;
    own = {.index = raft.last_index(), .term = raft.log().last_term()};
  }
  peers_.send(to,
              RollCallMessage{.index = own.index, .term = own.term, .wants_answer = wants_answer});
}

void RollCall::on_message(NodeNumber from, const RollCallMessage& message, raft::Raft& raft) {
  if (message.wants_answer) send(from, raft, false);
  if (state_ == State::over || !raft.configuration().is_voter(from)) return;
  Voter& voter = voters_[from];
  voter.committed = raft::LogBase{.index = message.index, .term = message.term};
  voter.connected_us = context_.now_us();
  if (!message.wants_answer) voter.calls_left = 0;
  raft.set_vote_floor(vote_floor());
}

// A non-member at a voter's address shows that the voter was emptied or is in quarantine.
void RollCall::on_refused(const bus::RefusalReport& report) {
  const topology::ClusterMap& map = peers_.known_map();
  if (!is_waiting() || report.by_peer || map.find_identity(report.node.identity) != nullptr) return;
  if (const topology::Member* const gone =
          map.find_identity(bus::expected_identity(report.notice))) {
    voters_[gone->number].committed.emplace();
  }
}

bool RollCall::is_missing(NodeNumber voter) const {
  const topology::ClusterMap& map = peers_.known_map();
  const topology::Member* const member = map.find(voter);
  if (voter == context_.self.number || member == nullptr || topology::is_removed(map, *member)) {
    return false;
  }
  const auto known = voters_.find(voter);
  return known == voters_.end() || !known->second.committed;
}

uint64_t RollCall::wait_us() const {
  const Self& self = context_.self;
  if ((raw(self.file.doubtful_boot) != 0 || self.has_outrun_tokens) &&
      !QUORIS_PLANTED("restore: a doubtful node votes after a second")) {
    return kDoubtfulRollCallUs;
  }
  const bool is_unconfirmed =
      self.is_unconfirmed && !QUORIS_PLANTED("restore: an unconfirmed node votes after a second");
  return is_unconfirmed ? member::kUnconfirmedWaitUs : kRollCallUs;
}

void RollCall::end_wait_if_due(const raft::Raft& raft) {
  const std::vector<NodeNumber>& voters = raft.configuration().voters;
  const auto missing =
      std::ranges::find_if(voters, [this](NodeNumber one) { return is_missing(one); });
  if (missing == voters.end() || elapsed_us() >= wait_us()) {
    state_ = State::voting;
  } else if (elapsed_us() >= kRollCallUs && !std::exchange(has_logged_, true)) {
    context_.log.write(LogLevel::notice,
                       "cluster: this node has rebooted or was restored, so it waits up to {} s "
                       "for node {} before it votes",
                       wait_us() / kUsPerSecond, raw(*missing));
  }
}

raft::LogBase RollCall::vote_floor() const {
  if (is_waiting()) return kAboveAllLogs;
  raft::LogBase highest;
  if (QUORIS_PLANTED("restore: a vote ignores what others have committed")) return highest;
  // A link that is being replaced must not open the way for an outdated log.
  const uint64_t grace_us =
      QUORIS_PLANTED("restore: a broken link lifts the floor") ? 0 : kRollCallUs;
  for (const auto& [number, voter] : voters_) {
    const raft::LogBase entry = voter.committed.value_or(raft::LogBase());
    if (context_.now_us() <= voter.connected_us + grace_us &&
        std::pair(entry.term, entry.index) > std::pair(highest.term, highest.index)) {
      highest = entry;
    }
  }
  return highest;
}

}  // namespace quoris::control
