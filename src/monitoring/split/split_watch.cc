#include "monitoring/split/split_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/conditions/table.h"
#include "base/join_strings.h"
#include "base/memory_guard.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "cluster/topology/group_fit.h"
#include "cluster/topology/key_groups.h"
#include "monitoring/split/group_census.h"
#include "monitoring/split/split_advice.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

// A census is followed by a pause that is this many times as long.
constexpr uint64_t kCensusPauseFactor = 20;

// A sequencer can run some thousands of scripts a second, so this rate warns early.
constexpr uint64_t kBusyTransactionsPerSecond = 200;
// The rate is measured over this time.
constexpr uint64_t kSequencerRateMs = 4'000;
// The readers of CLUSTER PLAN SPLIT have a node's number in their high bits.
constexpr uint64_t kSequencerReader = 0;

std::string describe_busy_sequencer(uint64_t per_second, const SplitAdvice& advice,
                                    const KeyLayout& layout) {
  std::string text = fmt::format("the sequencer runs {} transactions a second", per_second);
  std::vector<std::string> prefixes;
  for (const SplitAdvice::Prefix& prefix : advice.crossing_prefixes(layout)) {
    if (prefix.share < 0.1) break;
    prefixes.push_back(fmt::format("{} ({:.0f}%)", prefix.text, 100 * prefix.share));
  }
  if (prefixes.empty()) return text;
  return text + ", on keys that begin with " + join_strings(prefixes, ", ");
}

}  // namespace

void SplitWatch::tick(uint64_t now_ms) {
  if (now_ms < due_ms_ || node_.runtime.replication() == nullptr) return;
  due_ms_ = now_ms + kMsPerSecond;
  node_.exec.dispatcher().reporter().key_sets().expire(now_ms);
  watch_groups(now_ms);
  watch_sequencer(now_ms);
}

void SplitWatch::watch_groups(uint64_t now_ms) {
  const member::Member& cluster = *node_.runtime.cluster();
  const topology::ClusterMap& map = cluster.map();
  const auto reports = [&cluster](NodeNumber number) { return cluster.room_of(number); };
  const bool is_needed = topology::check_group_fit(map, reports).needs_census &&
                         map.partitions.front().primary.node == cluster.number();
  const uint64_t rules = is_needed ? topology::group_rules_digest(map) : 0;
  if (std::exchange(census_rules_, rules) != rules) {
    census_.reset();
    largest_.reset();
    census_due_ms_ = 0;
  }
  if (!is_needed || census_ != nullptr || now_ms < census_due_ms_) return;
  const auto done = [this, now_ms](const std::vector<GroupSize>& groups) {
    largest_ = topology::LargestGroup{.rules = census_rules_};
    for (const GroupSize& group : groups)
      largest_->bytes = std::max(largest_->bytes, group.unevictable);
    const uint64_t ended_ms = node_.runtime.env().clock.monotonic_ns() / kNsPerMs;
    census_due_ms_ = ended_ms + kCensusPauseFactor * (ended_ms - now_ms);
    census_.reset();
  };
  census_ = start_census(node_, {.layout = topology::planned_key_layout(map), .done = done});
}

void SplitWatch::watch_sequencer(uint64_t now_ms) {
  KeySetSampler& sampler = node_.exec.dispatcher().reporter().key_sets();
  RaisedConditions& conditions = node_.runtime.conditions();
  if (sampler.is_open(kSequencerReader)) {
    const SplitAdvice advice({sampler.close(kSequencerReader)});
    const KeyLayout layout = topology::key_layout_in(node_.runtime.cluster()->map());
    // A second without a crossing request proves nothing: only a low rate ends the condition.
    if (advice.crossing_share(layout) > 0) {
      conditions.raise(Condition::sequencer_busy,
                       describe_busy_sequencer(transactions_per_second_, advice, layout));
    }
  }
  if (now_ms < counted_ms_ + kSequencerRateMs) return;
  const uint64_t total = node_.runtime.replication()->transaction_stats().requests;
  transactions_per_second_ = net_growth(total, std::exchange(transactions_, total)) * kMsPerSecond /
                             (now_ms - std::exchange(counted_ms_, now_ms));
  // The sample lasts until the next call, a second from now.
  if (transactions_per_second_ < kBusyTransactionsPerSecond ||
      !sampler.open(kSequencerReader, now_ms + kSequencerRateMs)) {
    conditions.clear(Condition::sequencer_busy);
  }
}

}  // namespace quoris::server
