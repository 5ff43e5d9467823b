#include "cluster/data/primary/commit_delay.h"

#include <bit>
#include <utility>

#include "base/fault_point.h"

namespace quoris::data {

namespace {

// A longer hold gathers more writes from slower clients, but leaves the disks idle for longer.
constexpr uint64_t kCommitHoldMaxUs = 1'000;

// A command counts as a return for this long after the commit. The time includes sending the reply,
// and the wait for the reactor's next turn.
constexpr uint64_t kReturnWithinUs = 2'000;

// A connection is returning after so many returns from its last 16 writes. With fewer, independent
// clients would pass by chance. With more, the scheduler's delays would end most holds.
constexpr int kReturnsMin = 13;

// A larger batch outweighs the fixed cost of its commit.
constexpr size_t kHeldBatchBytesMax = size_t{256} << 10;

// Further connections count as independent. So many fill their batches without a hold.
constexpr size_t kWatchedConnectionsMax = 1'024;

}  // namespace

void CommitDelay::on_command(Client client, uint64_t change, uint64_t now_us) {
  // Two clients with the same key would only look like one that doesn't wait for its replies.
  const uint64_t key = client.connection ^ uint64_t{raw(client.node)} << 48;
  auto found = connections_.find(key);
  if (found != connections_.end()) judge_return(found->second, now_us);
  if (change == 0) return;
  if (found == connections_.end()) {
    if (connections_.size() >= kWatchedConnectionsMax) {
      batch_.is_urgent = true;
      return;
    }
    found = connections_.try_emplace(key).first;
  }
  Connection& connection = found->second;
  connection.change = change;
  connection.turn = turn_;
  if (std::popcount(connection.returns) <
      QUORIS_LIMIT("sim: CPU is short, and all clients return", kReturnsMin, 0)) {
    batch_.is_urgent = true;
    return;
  }
  const uint64_t last_batch = std::exchange(connection.batch, batch_.number);
  if (last_batch == batch_.number) return;
  if (last_batch < awaited_since_) ++awaited_;
  if (batch_.writers++ > 0) return;
  batch_.began_us = now_us;
  batch_.first_change = change;
}

// The commands of one turn are a pipeline. A later one that precedes the commit shows that the
// connection carries independent requests.
void CommitDelay::judge_return(Connection& connection, uint64_t now_us) {
  if (connection.change == 0 || connection.turn == turn_) return;
  forget_old_commits(now_us);
  const uint64_t change = std::exchange(connection.change, 0);
  const bool is_return = change > committed_long_ago_ && change <= committed_;
  connection.returns = static_cast<uint16_t>(connection.returns << 1U | (is_return ? 1 : 0));
}

void CommitDelay::forget_old_commits(uint64_t now_us) {
  while (!recent_commits_.empty() && recent_commits_.front().at_us + kReturnWithinUs < now_us) {
    committed_long_ago_ = recent_commits_.front().count;
    recent_commits_.pop_front();
  }
}

uint64_t CommitDelay::until_us() const {
  const bool holds = may_hold_ && batch_.writers > 0 && batch_.writers < awaited_ &&
                     !batch_.is_urgent && batch_.bytes < kHeldBatchBytesMax;
  return holds ? batch_.began_us + kCommitHoldMaxUs : 0;
}

bool CommitDelay::end_turn(uint64_t now_us, uint64_t committed) {
  if (!is_started_) return false;
  ++turn_;
  if (std::exchange(committed_, committed) != committed) {
    forget_old_commits(now_us);
    recent_commits_.push_back({.count = committed, .at_us = now_us});
  }
  const uint64_t end_us = until_us();
  if (now_us < end_us) {
    QUORIS_REACHED("data: a commit waits for returning clients");
    return true;
  }
  if (end_us != 0) {
    QUORIS_REACHED("data: a commit stops waiting for absent clients");
    awaited_since_ = batch_.number;
    awaited_ = batch_.writers;
  }
  batch_ = {.number = batch_.number + 1};
  return false;
}

void CommitDelay::prune() {
  const uint64_t idle_before = std::exchange(pruned_turn_, turn_);
  std::erase_if(connections_, [&](const auto& each) {
    if (each.second.turn >= idle_before) return false;
    if (each.second.batch >= awaited_since_) --awaited_;
    return true;
  });
}

}  // namespace quoris::data
