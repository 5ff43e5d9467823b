#include "cluster/control/identity/quarantine.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/conditions/table.h"
#include "base/planted.h"
#include "cluster/control/bootstrap/start_decision.h"
#include "cluster/control/identity/fork_alarm.h"
#include "cluster/control/identity/rejoin_judge.h"
#include "cluster/control/identity/set_aside.h"

namespace quoris::control {

namespace {

// Covers the longest round trip with which a handshake succeeds.
constexpr uint64_t kRejoinRoundUs = 500'000;
// Keeps a disk that damages every file from causing one resync after another.
constexpr uint64_t kRejoinIntervalS = 3'600;
// Longer: a cluster with two damaged nodes is down for longer. Shorter: a node gives up its data
// files when an intact peer is merely late, and could have confirmed a rejoin.
constexpr unsigned kLeaderlessRoundsMax = 15'000'000 / kRejoinRoundUs;
constexpr size_t kRejoinContactsMax = size_t{2} * topology::kNodeNumberMax;

bool waits_for_operator(StartMode::Kind kind) {
  return kind == StartMode::Kind::diverged || kind == StartMode::Kind::claimed;
}

std::string_view quarantine_cause(StartMode::Kind kind) {
  if (kind == StartMode::Kind::forgotten) return "the cluster has forgotten this node";
  return kind == StartMode::Kind::outdated ? "this node's data directory is an outdated copy"
                                           : "this node's files are damaged";
}

}  // namespace

Status Quarantine::load(const StartConfig& config) {
  Disk& disk = context_.env.disk;
  auto file = read_node_file(disk, self_.directory);
  if (!file) return file.error();
  if (!*file) return Error{Errc::corrupt, config.mode.cause};
  stored_ = std::move(**file);
  Result<StartDecision> decision = decide_start(self_, {.file = stored_}, {}, config);
  if (!decision) return decision.error();
  self_ = std::move(decision->self);
  // The member's own name would be refused while it is in use.
  self_.file.name += "#quarantined";
  if (const auto map =
          readable_map(disk, self_.directory, stored_.number, raft::ShortLog::accepted)) {
    for (const topology::Member& member : map->members) {
      if (member.number == stored_.number) continue;
      add_contact({.host = member.addresses.host, .port = member.addresses.cluster_port});
    }
    const topology::Addresses& own = map->find(stored_.number)->addresses;
    has_moved_ = own.cluster_port != self_.file.cluster_port ||
                 (!self_.host.empty() && own.host != self_.host);
  }
  cause_ = config.mode.kind;
  if (cause_ == StartMode::Kind::damaged && !has_moved_) {
    intact_map_ = map_with_intact_vote(disk, self_.directory, stored_.number);
  }
  query_ = {.number = stored_.number, .name = stored_.name, .boot = stored_.boot};
  if (QUORIS_PLANTED("restore: a diverged node rejoins")) cause_ = StartMode::Kind::outdated;
  if (waits_for_operator(cause_)) {
    const bool is_claimed = cause_ == StartMode::Kind::claimed;
    query_.name += is_claimed ? claimed_suffix(stored_.cluster_id) : std::string(kDivergedSuffix);
    context_.conditions.raise(Condition::history_diverged,
                              "this node is in quarantine: " + config.mode.cause);
    context_.conditions.raise(Condition::joining, "this node waits for an operator");
    context_.log.write(
        LogLevel::warning,
        "cluster: this node is in quarantine: {}. Its files may hold writes that the other nodes "
        "lack, so it waits for an operator: see \"{}\" in docs/cluster.md",
        config.mode.cause, is_claimed ? "Bootstrap" : "Restored volumes");
    return ok();
  }
  context_.log.write(
      LogLevel::warning,
      "cluster: this node is in quarantine: {}. It changes no file, and rejoins as a "
      "new node once the others confirm that they have all data. If a majority "
      "is gone for good, run `quoris recover --new-cluster` on one node",
      config.mode.cause);
  return ok();
}

std::optional<std::string> Quarantine::run() {
  due_us_ = context_.now_us() + kRejoinRoundUs;
  if (!waits_for_operator(cause_)) {
    std::string obstacle = cluster_obstacle();
    if (obstacle.empty()) {
      const Status committed = commit();
      if (committed) {
        return fmt::format("it moves its files to {}/{}, and rejoins as a new node",
                           self_.directory, kSetAsideName);
      }
      obstacle = committed.error().message;
    }
    leaderless_rounds_ = is_vote_missed() ? leaderless_rounds_ + 1 : 0;
    if (leaderless_rounds_ >= kLeaderlessRoundsMax) {
      const Result<std::string> aside = set_data_aside(context_.env.disk, self_.directory);
      if (aside) {
        return fmt::format(
            "the cluster needs its vote, so it has moved its damaged data to {}, and refills",
            *aside);
      }
      obstacle = aside.error().message;
    }
    report(obstacle);
  }
  answers_.clear();
  ++query_.round;
  peers_.update_bus();
  for (const bus::LinkStatus& link : links_.links()) {
    if (!link.began_here) continue;
    static_cast<void>(bus::Channel<ControlMessages>(links_).send(link.peer, query_));
  }
  return std::nullopt;
}

// Returns true if no member has a leader, and each partition of this node has a replica at one that
// answers. A member that this node has last seen down may lack any number of writes.
bool Quarantine::is_vote_missed() const {
  const auto has_leader = [](const auto& answer) { return !answer.second.witnesses.empty(); };
  if (!intact_map_ || answers_.empty() || std::ranges::any_of(answers_, has_leader) ||
      intact_map_->get(topology::kOnDataLossSetting) == "wait" ||
      QUORIS_PLANTED("identity: damaged data takes away a vote")) {
    return false;
  }
  const auto is_intact = [this](NodeNumber node) {
    const auto answer = answers_.find(node);
    return answer != answers_.end() && answer->second.obstacle == kNoMajorityObstacle &&
           (is_serving(*intact_map_->find(node)) ||
            QUORIS_PLANTED("identity: a stale replica replaces damaged data"));
  };
  return std::ranges::all_of(intact_map_->partitions, [&](const topology::Partition& partition) {
    return !topology::contains(partition.replicas, stored_.number) ||
           std::ranges::any_of(partition.replicas, is_intact);
  });
}

std::string Quarantine::cluster_obstacle() const {
  if (answers_.empty()) return "no member has answered yet";
  const auto rank = [](const auto& entry) {
    return std::pair(entry.second.map_version, entry.second.witnesses.size());
  };
  const RejoinAnswer& newest = std::ranges::max_element(answers_, {}, rank)->second;
  if (!newest.obstacle.empty()) return newest.obstacle;
  for (const RejoinAnswer::Witness& witness : newest.witnesses) {
    const auto answer = answers_.find(witness.number);
    if (answer == answers_.end() || answer->second.map_version != newest.map_version) {
      return fmt::format("node {} has not confirmed yet", raw(witness.number));
    }
    if (!answer->second.obstacle.empty()) return answer->second.obstacle;
  }
  return {};
}

Status Quarantine::commit() {
  const uint64_t now_s = static_cast<uint64_t>(context_.env.clock.wall_us()) / kUsPerSecond;
  const uint64_t last_s = stored_.rejoined_at_s;
  // The clock may have been set back since.
  const bool is_recent = std::max(now_s, last_s) - std::min(now_s, last_s) < kRejoinIntervalS;
  if (is_recent && cause_ != StartMode::Kind::forgotten &&
      !QUORIS_PLANTED("identity: a bad disk rejoins again and again")) {
    return Error{Errc::limit_exceeded, "it has rejoined within the last hour; check its disk"};
  }
  Disk& disk = context_.env.disk;
  if (Status room = check_room_to_set_aside(disk, self_.directory); !room) return room;
  NodeFile file = stored_;
  file.contacts = self_.file.contacts;
  return begin_set_aside(disk, self_.directory, std::move(file), now_s);
}

void Quarantine::report(const std::string& obstacle) {
  const std::string text =
      fmt::format("{}, and it waits to rejoin: {}", quarantine_cause(cause_), obstacle);
  context_.conditions.raise(
      cause_ == StartMode::Kind::forgotten ? Condition::joining : Condition::files_damaged, text);
  if (query_.round > 1 && logged_.may_log(text, context_.env.clock.monotonic_ns())) {
    context_.log.write(LogLevel::notice, "cluster: {}", text);
  }
}

void Quarantine::on_answer(const bus::Sender& from, const RejoinAnswer& answer) {
  const bus::NodeFacts* const facts = links_.facts(from.peer);
  if (facts == nullptr || answer.round != query_.round) return;
  answers_[facts->number] = answer;
  for (const RejoinAnswer::Witness& witness : answer.witnesses) {
    add_contact({.host = witness.host, .port = witness.port});
  }
}

// Members keep calling the address that they know, and refuse the temporary identity there.
void Quarantine::on_refused(const bus::RefusalReport& report) {
  if (report.began_here || !report.by_peer) return;
  const std::string_view expected = bus::expected_identity(report.notice);
  if (expected.empty() || expected == bus::kNobodysIdentity) return;
  // A copy may have announced its own address before it turned out to be unusable.
  if (!has_moved_) query_.expected_identity = expected;
  const bus::Address& caller = report.node.cluster_address;
  add_contact(
      {.host = caller.host.empty() ? host_of(report.address) : caller.host, .port = caller.port});
}

void Quarantine::add_contact(const HostPort& address) {
  // An invalid address would make the node file unreadable.
  if (self_.file.contacts.size() < kRejoinContactsMax &&
      parse_host_port(format_host_port(address))) {
    self_.file.add_contact(address);
  }
}

}  // namespace quoris::control
