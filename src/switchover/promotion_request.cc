#include "switchover/promotion_request.h"

#include <fmt/format.h>

#include <array>
#include <memory>
#include <optional>
#include <utility>

#include "base/units.h"
#include "base/weak_self.h"
#include "cluster/member/member.h"
#include "server/exec/node_context.h"
#include "sites/followers/followers.h"
#include "sites/jobs/job.h"
#include "sites/journal/journal_client.h"
#include "sites/replicaof/replicaof.h"
#include "switchover/failover.h"
#include "switchover/parts.h"

namespace quoris::server {

namespace {

class PromotionRequest final : public Job {
 public:
  PromotionRequest(ContextOf<SwitchoverParts> context, std::string id, int64_t next_byte)
      : Job(context.node().runtime, context.node().connections, context.session()),
        node_(context.node()),
        id_(std::move(id)),
        next_byte_(next_byte) {
    later(0, [this] { read_status(); });
  }

 private:
  static constexpr uint64_t kPollUs = 10'000;
  // A demoted Quoris still serves what this site lacks, after FORCE or a power cut here.
  static constexpr uint64_t kCatchUpNs = 3 * kNsPerSecond;

  [[nodiscard]] uint64_t now_ns() { return runtime().env().clock.monotonic_ns(); }

  [[nodiscard]] std::optional<SourceSetting> source() {
    const member::Member* const cluster = runtime().cluster();
    return cluster != nullptr ? source_in(cluster->map()) : runtime().upstream().source;
  }

  void poll() {
    later(kPollUs, [this] { read_status(); });
  }

  void refuse(std::string_view error) { finish(fmt::format("-{}\r\n", error)); }

  void read_status() {
    if (client() == nullptr) return finish({});
    node_.journal.submit({}, [self = self_.ref(), before = source()](JournalAnswer&& answer) {
      PromotionRequest* const request = self.get();
      if (request == nullptr) return;
      if (answer.outcome == JournalOutcome::unavailable || before != request->source()) {
        return request->poll();
      }
      request->decide(answer.status, before);
    });
  }

  void decide(const store::JournalStatus& status, const std::optional<SourceSetting>& followed) {
    if (client() == nullptr) return finish({});
    const bool is_current = status.is_on() && status.header.id == id_;
    const bool is_promoted = !is_current && status.continues(id_, 0) && !status.header.is_following;
    if (!followed) {
      if (is_promoted || has_begun_) return serve();
      return refuse("ERR PSYNC FAILOVER can't be sent to a master.");
    }
    if (followed->is_promoting && (is_current || is_promoted || has_begun_)) return poll();
    const member::Member* const cluster = runtime().cluster();
    const std::string missing = node_.replicaof.missing_data_error();
    std::string_view error;
    if (cluster != nullptr ? is_loading_from_source(cluster->map())
                           : runtime().is_copying_source()) {
      error = kPromotionWhileLoading;
    } else if (!missing.empty()) {
      error = missing;
    } else if (node_.replicaof.is_source_monitored()) {
      error =
          "ERR Sentinel monitors the source, and would promote another replica. Send SENTINEL "
          "REMOVE to every Sentinel, and wait five seconds";
    } else if (followed->is_stopped || node_.replicaof.status().needs_operator) {
      error = "ERR this replica has stopped following; see its master_link_problem";
    } else if (!is_current || followed->handover_id == id_) {
      error = kFailoverIdMismatch;
    }
    former_source_ = followed->address;
    const bool is_behind = next_byte_ > 0 && status.end < static_cast<uint64_t>(next_byte_ - 1);
    if (error.empty()) return is_behind && now_ns() < began_ns_ + kCatchUpNs ? poll() : promote();
    if (has_begun_) return poll();
    // Redis answers its FAILOVER with OK, and only logs this.
    if (is_current)
      runtime().log().write(LogLevel::warning, "FAILOVER: not taking over: {}", error);
    // A mismatch is also the good answer to a source's probe.
    if (error != kFailoverIdMismatch) node_.failover->note_refusal(error);
    refuse(error);
  }

  void promote() {
    if (!std::exchange(has_begun_, true)) {
      runtime().log().write(LogLevel::notice, "FAILOVER: taking over from the source at {}",
                            client()->stream().peer_address());
    }
    member::Member* const cluster = runtime().cluster();
    if (cluster == nullptr) {
      const Status promoted = node_.failover->set_role(std::nullopt);
      if (promoted) return serve();
      const std::string error = "ERR " + promoted.error().message;
      node_.failover->note_refusal(error);
      return refuse(error);
    }
    cluster->propose(begin_promotion(cluster->map()),
                     [self = self_.ref()](const member::ProposalResult& /*result*/) {
                       if (PromotionRequest* const request = self.get()) request->poll();
                     });
  }

  void serve() {
    Session* const session = client();
    finish({});
    if (session == nullptr) return;
    if (has_begun_ && node_.followers->handshake(*session).identity.empty())
      node_.failover->stranded_clients().release_at(former_source_);
    node_.followers->add(*session, id_, next_byte_);
  }

  SwitchoverParts& node_;
  std::string id_;
  int64_t next_byte_;
  HostPort former_source_;
  uint64_t began_ns_ = now_ns();
  bool has_begun_ = false;
  WeakSelf<PromotionRequest> self_{*this};
};

}  // namespace

void accept_failover(ContextOf<SwitchoverParts> context, std::string id, int64_t next_byte) {
  if (context.session().is_follower) return;
  const std::string refusal = context.node().exec.rights().refusal(
      context.session(), Rights::Way::direct,
      *context.node().runtime.commands().find_original("FAILOVER"),
      std::array<std::string_view, 1>{"FAILOVER"});
  if (!refusal.empty()) return context.reply().error(refusal);
  context.node().jobs.add(std::make_unique<PromotionRequest>(context, std::move(id), next_byte));
}

}  // namespace quoris::server
