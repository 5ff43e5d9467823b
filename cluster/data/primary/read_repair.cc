#include "cluster/data/primary/read_repair.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::data {

namespace {

// Values are hashed only if their memory is at most this much, plus a multiple of the reply. So a
// value that is read whole is compared whole, and LLEN stays fast on a huge list: only its version
// is compared, and the scrub covers the rest.
constexpr size_t kHashedBytesOfRead = size_t{64} << 10;
constexpr size_t kHashedBytesPerReplyByte = 32;

constexpr uint32_t kAllParts = std::numeric_limits<uint32_t>::max();

bool are_cheap_to_hash(Context& context, PartitionIndex index, DbIndex database,
                       const std::vector<std::string>& keys, size_t reply_bytes) {
  size_t bytes = 0;
  for (const std::string& key : keys) {
    const store::Entry* const entry = context.replica_store().find(index, database, key);
    if (entry != nullptr) bytes += entry->memory();
  }
  return bytes <= kHashedBytesOfRead + kHashedBytesPerReplyByte * reply_bytes;
}

std::vector<uint64_t> value_hashes(Context& context, PartitionIndex index, DbIndex database,
                                   const std::vector<std::string>& keys, size_t parts) {
  std::vector<uint64_t> hashes;
  hashes.reserve(keys.size());
  for (const std::string& key : keys) {
    hashes.push_back(context.replica_store().value_hash(index, database, key, parts));
  }
  return hashes;
}

std::vector<std::string> keys_that_lost(const std::vector<std::string>& keys, const ReadVote& vote,
                                        const std::vector<uint64_t>& winners) {
  std::vector<std::string> lost;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (vote.hashes[i] != winners[i]) lost.push_back(keys[i]);
  }
  return lost;
}

}  // namespace

void ReadVerdict::apply_to(Answer& answer) {
  if (kind == Kind::stands || kind == Kind::disputed) return;
  answer.reply = std::move(reply);
  if (kind == Kind::refused) answer.outcome = Outcome::refused;
}

// --- at a replica -------------------------------------------------------------------------------

ReadVote vote_on(Context& context, const ReadCheck& check, bool is_comparable) {
  ReadVote vote{.where = check.where, .id = check.id, .hashes = {}, .reply = {}};
  if (!is_comparable && !QUORIS_PLANTED("data: a replica votes at another position")) return vote;
  const PartitionIndex index = check.where.partition;
  vote.hashes = value_hashes(context, index, check.database, check.keys, check.parts);
  if (vote.hashes == check.hashes || check.content.empty()) return vote;
  std::string reply;
  if (context.executor().read(index, check.content, reply)) vote.reply = std::move(reply);
  return vote;
}

std::optional<uint64_t> hash_of_read(Context& context, PartitionIndex index,
                                     std::string_view content) {
  const std::vector<std::string> keys = context.executor().keys_of(content).keys;
  const DbIndex database = context.executor().database_of(content);
  if (keys.empty() || !are_cheap_to_hash(context, index, database, keys, 0)) return std::nullopt;
  uint64_t sum = 0;
  for (const uint64_t hash : value_hashes(context, index, database, keys, kAllParts)) sum += hash;
  return sum;
}

// --- at the primary -----------------------------------------------------------------------------

std::shared_ptr<ReadVerdict> ReadRepair::check(std::string_view content, size_t reply_bytes) {
  Peers& peers = context_.peers();
  std::vector<NodeNumber> voters;
  std::vector<NodeNumber> exempt;
  for (const NodeNumber node : progress_.in_sync_replicas()) {
    const bool can_vote = peers.fits(node, content.size());
    (can_vote ? voters : exempt).push_back(node);
  }
  const auto needs_no_vote = [&](NodeNumber node) {
    return node == context_.self() || topology::contains(exempt, node);
  };
  if (voters.empty() && is_majority(entry_.replicas, needs_no_vote)) return nullptr;
  Executor::ReadKeys read = context_.executor().keys_of(content);
  if (read.keys.empty()) return nullptr;
  const DbIndex database = context_.executor().database_of(content);
  // The primary decides whether to hash values, because their memory use differs between replicas.
  const uint32_t parts =
      are_cheap_to_hash(context_, index_, database, read.keys, reply_bytes) ? kAllParts : 0;
  std::vector<uint64_t> hashes = value_hashes(context_, index_, database, read.keys, parts);
  const ReadCheck message{.where = {.partition = index_, .epoch = entry_.epoch},
                          .id = ++last_id_,
                          .count = replica_.state().position.count,
                          .parts = parts,
                          .keys = read.keys,
                          .hashes = hashes,
                          .content = read.can_replica_answer ? std::string(content) : "",
                          .database = database};
  for (const NodeNumber node : voters) peers.send(node, message);
  Check& open = checks_[last_id_];
  open.keys = std::move(read.keys);
  open.votes[context_.self()].hashes = std::move(hashes);
  open.awaited = std::move(voters);
  open.exempt = std::move(exempt);
  open.verdict = std::make_shared<ReadVerdict>();
  open.since_us = context_.busy().working_us();
  count_votes(open);
  return open.verdict;
}

void ReadRepair::on_vote(NodeNumber from, ReadVote&& vote) {
  const auto found = checks_.find(vote.id);
  if (found == checks_.end() || std::erase(found->second.awaited, from) == 0) return;
  Check& open = found->second;
  if (vote.hashes.size() == open.keys.size()) open.votes[from] = std::move(vote);
  count_votes(open);
  if (open.awaited.empty()) checks_.erase(found);
}

void ReadRepair::tick() {
  if (checks_.empty()) return;
  const uint64_t now_us = context_.busy().working_us();
  for (auto& [id, open] : checks_) {
    const bool is_overdue = now_us > open.since_us + context_.timeouts().request_us;
    const auto is_lost = [&](NodeNumber node) {
      return is_overdue || !context_.peers().is_linked(node);
    };
    if (std::erase_if(open.awaited, is_lost) > 0) count_votes(open);
  }
  std::erase_if(checks_, [](const auto& one) { return one.second.awaited.empty(); });
}

void ReadRepair::end() {
  for (const auto& [id, open] : std::exchange(checks_, {})) {
    ReadVerdict::Kind& kind = open.verdict->kind;
    if (kind == ReadVerdict::Kind::disputed) kind = ReadVerdict::Kind::refused;
  }
}

std::optional<std::vector<uint64_t>> ReadRepair::winners_of(const Check& check) const {
  const bool have_all_voted = std::ranges::all_of(
      entry_.replicas, [&](NodeNumber node) { return check.votes.contains(node); });
  std::vector<uint64_t> winners = check.votes.at(context_.self()).hashes;
  for (size_t i = 0; i < winners.size(); ++i) {
    const auto has_majority = [&](const auto& candidate) {
      return is_majority(entry_.replicas, [&](NodeNumber node) {
        const auto vote = check.votes.find(node);
        return vote != check.votes.end() && vote->second.hashes[i] == candidate.second.hashes[i];
      });
    };
    const auto winner = std::ranges::find_if(check.votes, has_majority);
    if (winner != check.votes.end()) {
      winners[i] = winner->second.hashes[i];
    } else if (!have_all_voted && !QUORIS_PLANTED("data: the primary wins without a majority")) {
      return std::nullopt;
    }
  }
  return winners;
}

void ReadRepair::count_votes(Check& check) {
  const std::vector<uint64_t>& own = check.votes.at(context_.self()).hashes;
  const auto agrees = [&own](const auto& vote) { return vote.second.hashes == own; };
  const ReadVerdict::Kind undecided =
      check.awaited.empty() ? ReadVerdict::Kind::refused : ReadVerdict::Kind::disputed;
  if (std::ranges::all_of(check.votes, agrees)) {
    const bool has_majority = is_majority(entry_.replicas, [&](NodeNumber node) {
      return check.votes.contains(node) || topology::contains(check.exempt, node);
    });
    check.verdict->kind = has_majority ? ReadVerdict::Kind::stands : undecided;
    return;
  }
  QUORIS_REACHED("data: a read finds replicas that differ");
  const std::optional<std::vector<uint64_t>> winners = winners_of(check);
  if (winners) decide(check, *winners);
  if (!check.is_decided) check.verdict->kind = undecided;
  if (!winners) return;
  if (*winners != own) return step_down(check, *winners);
  // If this node is about to step down, repair no replica: its successor must stay in sync.
  if (outvoted_by_) return;
  for (const auto& [node, vote] : check.votes) {
    if (vote.hashes == own) continue;
    context_.peers().send(
        node, RepairKeys{.where = vote.where, .keys = keys_that_lost(check.keys, vote, own)});
  }
}

void ReadRepair::decide(Check& check, const std::vector<uint64_t>& winners) {
  if (check.is_decided) return;
  for (auto& [node, vote] : check.votes) {
    const bool is_own = node == context_.self();
    if (vote.hashes != winners || (!is_own && !vote.reply)) continue;
    check.is_decided = true;
    check.verdict->kind = is_own ? ReadVerdict::Kind::stands : ReadVerdict::Kind::replaced;
    if (!is_own) check.verdict->reply = std::move(*vote.reply);
    return;
  }
}

void ReadRepair::step_down(const Check& check, const std::vector<uint64_t>& winners) {
  const std::vector<std::string> lost =
      keys_that_lost(check.keys, check.votes.at(context_.self()), winners);
  damaged_keys_.insert(lost.begin(), lost.end());
  if (outvoted_by_) return;
  // Choose the replica with the fewest wrong values as the next primary.
  size_t fewest = check.keys.size() + 1;
  for (const auto& [node, vote] : check.votes) {
    if (node == context_.self() || !topology::contains(entry_.replicas, node)) continue;
    const size_t count = keys_that_lost(check.keys, vote, winners).size();
    if (count >= fewest) continue;
    fewest = count;
    outvoted_by_ = node;
  }
  context_.log(
      fmt::format("Partition {}: a read found that a value in this node's memory differs from that "
                  "of most replicas; making another node the primary. The majority's value is "
                  "kept, and this node's copy will be repaired; check this machine's RAM",
                  raw(index_)));
}

}  // namespace quoris::data
