#include "routing/key_merge.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "base/assert.h"
#include "base/units.h"
#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "cluster/topology/cluster_views.h"
#include "cluster/topology/merge.h"
#include "routing/remote_request.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

constexpr uint64_t kLogProgressNs = 5 * kNsPerSecond;

// A connection id that no client has.
constexpr uint64_t kConnection = 0;

}  // namespace

void KeyMerge::begin() {
  has_begun_ = true;
  began_ns_ = logged_ns_ = runtime_.env().clock.monotonic_ns();
  keys_ = replication_.standalone_keys().size();
  if (keys_ == 0) return;
  runtime_.log().write(
      LogLevel::notice,
      "cluster: merging this node's {} keys, which it stored on its own, into the cluster. Data "
      "commands get -LOADING until all nodes have merged theirs; no action is needed",
      keys_);
}

void KeyMerge::go_on() {
  if (!has_begun_) begin();
  if (open_ > 0) return log_progress();
  remove_taken();
  if (replication_.standalone_keys().size() > 0) {
    send_slice();
    return log_progress();
  }
  declare();
}

void KeyMerge::end_turn() {
  persistence::AppendLog* const log = storage_.durability().log();
  if (log != nullptr && log->synced() < log->appended()) log->request_sync();
}

// --- sending slices ------------------------------------------------------------------------------

void KeyMerge::send_slice() {
  const ForwardedCaller nobody("", "");
  for (member::StandaloneKeys::Share& share : replication_.standalone_keys().next_slice()) {
    RemoteRequestWriter request(RemoteRequestKind::writes, nobody);
    request.word(share.writes);
    ++open_;
    replication_.requests().submit(
        {.connection = kConnection,
         .partition = share.partition,
         .content = request.take(),
         .timeout_us = member::timing().merge_slice_timeout_us},
        [this, keys = std::move(share.keys)](member::Outcome outcome, const std::string& reply) {
          --open_;
          // Keys that were not accepted are sent again with a later slice.
          const bool are_taken = outcome == member::Outcome::done && reply.empty();
          if (are_taken) taken_.push_back(keys);
        });
  }
}

// Deletes the standalone keys that their primaries accepted, after any local writes of them.
void KeyMerge::remove_taken() {
  for (const std::vector<std::string>& keys : std::exchange(taken_, {})) {
    replication_.standalone_keys().remove(keys, runtime_.data_time_ms());
  }
}

// --- completion ----------------------------------------------------------------------------------

// Returns true if all data, including keys from other nodes, is durable. Without a log, this
// requires a snapshot, which is started here.
bool KeyMerge::is_safe() {
  Durability& durability = storage_.durability();
  if (durability.directory() == nullptr) return true;
  if (runtime_.values().appendonly) {
    return durability.log() != nullptr &&
           durability.log()->synced() >= durability.log()->appended();
  }
  const bool rests = runtime_.env().clock.monotonic_ns() < save_at_ns_;
  if (is_saved_ || is_saving_ || rests) return is_saved_;
  is_saving_ = true;
  save([this](const Error* error) {
    is_saving_ = false;
    is_saved_ = error == nullptr;
    save_pause_ns_ = std::clamp(2 * save_pause_ns_, member::timing().merge_save_retry_us * kNsPerUs,
                                member::timing().merge_save_retry_max_us * kNsPerUs);
    save_at_ns_ = runtime_.env().clock.monotonic_ns() + save_pause_ns_;
  });
  return false;
}

void KeyMerge::save(Saving::Waiter done) {
  Saving& saving = storage_.durability().saving();
  if (saving.is_running()) {
    saving.schedule_another(Saving::Kind::snapshot, std::move(done));
  } else {
    saving.begin(Saving::Kind::snapshot, std::move(done));
  }
}

void KeyMerge::declare() {
  const topology::ClusterMap& map = cluster_.map();
  if (!topology::has_handed_over(map, cluster_.number())) {
    if (is_declaring_ || !is_safe()) return;
    is_declaring_ = true;
    return cluster_.propose(topology::handed_over(cluster_.number()),
                            [this](const member::ProposalResult&) { is_declaring_ = false; });
  }
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  if (now_ns < logged_ns_ + kLogProgressNs) return;
  std::string names;
  for (const NodeNumber number : topology::awaited_members(map)) {
    const topology::Member& member = *map.find(number);
    names += fmt::format("{}{} ({})", names.empty() ? "" : ", ", member.name,
                         topology::state_name(member.state));
  }
  if (names.empty() || !awaited_.may_log(names, now_ns)) return;
  runtime_.log().write(LogLevel::notice,
                       "cluster: data commands get -LOADING until these nodes have moved the keys "
                       "that they stored on their own into the cluster: {}. Start any that is "
                       "down, or use CLUSTER REMOVE <node> FORCE if it is gone for good",
                       names);
}

void KeyMerge::log_progress() {
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  if (now_ns < logged_ns_ + kLogProgressNs) return;
  logged_ns_ = now_ns;
  const uint64_t left = replication_.standalone_keys().size();
  runtime_.log().write(LogLevel::notice,
                       "cluster: merged {} of this node's {} pre-existing local keys into the "
                       "cluster's keyspace so far",
                       keys_ - std::min(left, keys_), keys_);
}

void KeyMerge::end() {
  has_ended_ = true;
  // Without a log, save again: keys may have arrived from other nodes since the last snapshot.
  if (storage_.durability().directory() != nullptr && !runtime_.values().appendonly) save({});
  // A restart replays old cluster maps, in which a merge ends that this process had no part in.
  if (!has_begun_) return;
  const uint64_t took_ns = runtime_.env().clock.monotonic_ns() - began_ns_;
  runtime_.log().write(LogLevel::notice,
                       "cluster: all members have merged their pre-existing local keys into the "
                       "cluster's keyspace ({:.3f} seconds); every node now serves all keys",
                       static_cast<double>(took_ns) / static_cast<double>(kNsPerSecond));
}

}  // namespace quoris::server
