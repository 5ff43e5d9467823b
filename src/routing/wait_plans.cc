#include "routing/wait_plans.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/units.h"
#include "cluster/member/contract/timing.h"
#include "routing/merging.h"
#include "routing/node_queries.h"
#include "routing/remote_request.h"
#include "routing/unconfirmed_writes.h"
#include "server/connection/session.h"

namespace quoris::server {

namespace {

step::Send probe_each(std::span<const PartitionIndex> partitions, Level level,
                      const std::string& content) {
  step::Send send;
  for (const PartitionIndex partition : partitions) {
    send.requests.push_back(Request::probe(level, partition, content));
  }
  return send;
}

// How often a wait that nothing can end checks whether its client is still there.
constexpr uint64_t kHangUpCheckUs = 250'000;

// Returns true if the client has ended its input. The rest of its pipeline is then dropped.
bool close_if_leaving(const PlanContext& context) {
  Session* const session = context.client.session();
  if (session == nullptr || !session->is_leaving()) return false;
  if (!session->closing()) session->close_after_reply();
  return true;
}

class ReplicaWaitPlan final : public Plan {
 public:
  explicit ReplicaWaitPlan(const ReplicaWait& wait) : wait_(wait) {}

  Step start(const PlanContext& context) override {
    partition_count_ = context.partition_count();
    tally_.reset();
    probed_ = context.scope();
    return probe_each(probed_, level_,
                      encode_command(context.client, std::array<std::string_view, 1>{"DBSIZE"}));
  }

  Step next(const PlanContext& context, Responses responses) override {
    const bool was_paused = std::exchange(is_paused_, false);
    const bool were_checks = std::exchange(checks_writes_, false);
    const bool has_failed = !tally_ && error_of(responses, false);
    if ((was_paused || has_failed) && close_if_leaving(context))
      return step::Reply{timeout_reply()};
    if (partition_count_ != context.partition_count()) return start(context);
    if (tally_) return was_paused ? ask_fsync() : count(*tally_, responses);
    if (was_paused) return pause(kHangUpCheckUs);
    if (has_failed) return start(context);
    if (std::optional<Step> check = check_writes(context, were_checks ? responses : Responses())) {
      return *std::move(check);
    }
    if (wait_.needs_fsync) {
      tally_.emplace(context.map, probed_);
      return ask_fsync();
    }
    size_t replicas = topology::kReplicationFactorMax;
    for (const topology::Partition& partition : context.map.partitions) {
      replicas = std::min(replicas, partition.replicas.size());
    }
    known_.replicas = static_cast<int64_t>(level_ == Level::all ? replicas : replicas / 2 + 1) - 1;
    if (wait_.is_met_by(known_)) return step::Reply{timeout_reply()};
    // If ALL was not enough, WAIT asks for more replicas than exist, so wait for its timeout.
    if (std::exchange(level_, Level::all) == Level::all) return pause(kHangUpCheckUs);
    return start(context);
  }

  [[nodiscard]] std::string timeout_reply() const override {
    ByteChain bytes;
    resp::ReplyWriter reply(bytes, resp::Protocol::resp2);  // the reply is the same in RESP3
    wait_.write_reply(reply, known_);
    std::string text;
    bytes.copy_to(text);
    return text;
  }

 private:
  // Each round doubles the answer timeout, so that a slow disk is counted eventually. It also
  // doubles the pause between rounds, so that waiting for more replicas than exist costs little.
  static constexpr unsigned kDoublingsMax = 5;

  static constexpr const char* kWriteLost =
      "-UNCERTAIN a failover may have lost an earlier write of this connection at level ONE\r\n";

  Step pause(uint64_t us) {
    is_paused_ = true;
    return step::Pause{us};
  }

  // Checks that the current primaries have the connection's writes at ONE. `answers` is empty
  // before they were asked. Returns nothing if the wait goes on. REQUIRES: the probes have passed.
  std::optional<Step> check_writes(const PlanContext& context, Responses answers) {
    if (context.client.session() == nullptr) return std::nullopt;
    Session& session = *context.client.session();
    if (answers.empty()) {
      std::vector<Request> probes = probe_earlier_epochs(session, context.map);
      checks_writes_ = !probes.empty();
      if (checks_writes_) return step::Send{std::move(probes)};
    }
    session.unconfirmed_writes.reset();
    const auto is_kept = [](const Response& answer) { return answer.reply == kInSyncReply; };
    if (std::ranges::all_of(answers, is_kept)) return std::nullopt;
    return step::Reply{kWriteLost};
  }

  [[nodiscard]] Step ask_fsync() const {
    return step::AskFsync{member::timing().node_query_timeout_us << doublings_};
  }

  Step count(FsyncTally& tally, Responses responses) {
    std::vector<std::string> reports;
    for (const Response& response : responses) reports.push_back(response.reply);
    known_ = tally.count(reports);
    if (wait_.is_met_by(known_)) return step::Reply{timeout_reply()};
    const unsigned doublings = std::exchange(doublings_, std::min(doublings_ + 1, kDoublingsMax));
    return pause(member::timing().fsync_poll_interval_us << doublings);
  }

  ReplicaWait wait_;
  Level level_ = Level::quorum;
  uint32_t partition_count_ = 0;  // when the probes were sent; the split raises it
  std::vector<PartitionIndex> probed_;
  AckCount known_;
  std::optional<FsyncTally> tally_;  // set once WAITAOF has its quorum
  unsigned doublings_ = 0;
  bool is_paused_ = false;
  bool checks_writes_ = false;  // the open requests are those of check_writes()
};

// The plan of WAITCONVERGED. It probes all partitions. If some are out of sync, it polls one of
// them until that one is in sync, and then probes the rest again.
class ConvergencePlan final : public Plan {
 public:
  Step start(const PlanContext& context) override {
    partition_count_ = context.partition_count();
    left_.clear();
    for (uint32_t i = 0; i < context.partition_count(); ++i) {
      left_.push_back(static_cast<PartitionIndex>(i));
    }
    return probe(context, left_.size());
  }

  Step next(const PlanContext& context, Responses responses) override {
    if (partition_count_ != context.partition_count()) return start(context);
    if (responses.empty()) {  // a pause has ended, so poll again
      return close_if_leaving(context) ? step::Reply{timeout_reply()} : probe(context, 1);
    }
    std::vector<PartitionIndex> left;
    for (size_t i = 0; i < left_.size(); ++i) {
      if (i >= responses.size() || responses[i].reply != kInSyncReply) left.push_back(left_[i]);
    }
    const bool were_in_sync = left.size() + responses.size() == left_.size();
    left_ = std::move(left);
    if (left_.empty()) return step::Reply{":1\r\n"};
    return were_in_sync ? probe(context, left_.size())
                        : step::Pause{member::timing().wait_poll_interval_us};
  }

  [[nodiscard]] std::string timeout_reply() const override { return ":0\r\n"; }

 private:
  [[nodiscard]] Step probe(const PlanContext& context, size_t count) const {
    return probe_each({left_.data(), count}, Level::all,
                      RemoteRequestWriter(RemoteRequestKind::in_sync, context.client).take());
  }

  uint32_t partition_count_ = 0;
  std::vector<PartitionIndex> left_;  // the partitions not yet known to be in sync
};

}  // namespace

void ReplicaWait::write_reply(resp::ReplyWriter& reply, const AckCount& count) const {
  if (needs_fsync) {
    reply.array(2);
    reply.integer(count.primaries);
  }
  reply.integer(count.replicas);
}

std::unique_ptr<Plan> plan_replica_wait(const ReplicaWait& wait) {
  return std::make_unique<ReplicaWaitPlan>(wait);
}

std::unique_ptr<Plan> plan_convergence() { return std::make_unique<ConvergencePlan>(); }

}  // namespace quoris::server
