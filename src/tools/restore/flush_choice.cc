#include "tools/restore/flush_choice.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>

#include "tools/restore/moment.h"

namespace quoris::tools::restore {

namespace {

// The parts of a flush are at most the longest request-timeout apart, with its extensions.
constexpr int64_t kSpreadMsMax = 40'000;

// Removes the parts that are or may be of a swap, and returns the latter. An empty partition shows
// no writes in a swap, so its part is judged by those of the other partitions.
std::vector<FlushPart> drop_swaps(std::vector<FlushPart>& parts) {
  using Kind = FlushPart::Kind;
  std::set<store::Version> ambiguous_ids;
  std::set<int64_t> swap_times_ms;
  for (const FlushPart& part : parts) {
    if (part.kind == Kind::ambiguous) ambiguous_ids.insert(part.id);
    if (part.kind == Kind::swap) swap_times_ms.insert(part.time_ms);
  }
  const auto is_near_swap = [&](const FlushPart& part) {
    const auto next = swap_times_ms.lower_bound(part.time_ms - kSpreadMsMax);
    return next != swap_times_ms.end() && *next <= part.time_ms + kSpreadMsMax;
  };
  std::vector<FlushPart> ambiguous;
  for (FlushPart& part : parts) {
    if (part.kind == Kind::likely_flush &&
        (part.batch == BatchId{0} ? is_near_swap(part) : ambiguous_ids.contains(part.id))) {
      part.kind = Kind::ambiguous;
    }
    if (part.kind == Kind::ambiguous) ambiguous.push_back(part);
  }
  std::erase_if(parts, [](const FlushPart& part) {
    return part.kind == Kind::swap || part.kind == Kind::ambiguous;
  });
  return ambiguous;
}

// Sorts the newest first. Of the replicas' copies of a part, the one with the earliest time stays.
void sort_and_filter(std::vector<FlushPart>& parts, const FlushFilter& filter) {
  std::ranges::sort(parts, [](const FlushPart& one, const FlushPart& other) {
    return std::tie(other.version, one.partition, one.time_ms) <
           std::tie(one.version, other.partition, other.time_ms);
  });
  const auto is_copy = [](const FlushPart& one, const FlushPart& other) {
    return one.version == other.version && one.partition == other.partition;
  };
  parts.erase(std::unique(parts.begin(), parts.end(), is_copy), parts.end());
  const auto is_wanted = [&](DbIndex db) { return filter.databases.contains(db); };
  std::erase_if(parts, [&](const FlushPart& part) {
    if (filter.until_ms && part.time_ms > *filter.until_ms) return true;
    return !filter.databases.empty() && std::ranges::none_of(part.databases, is_wanted);
  });
}

// Returns how many of the newest parts belong to one flush. REQUIRES: there is a part.
size_t count_last_flush(const std::vector<FlushPart>& parts) {
  const FlushPart& newest = parts.front();
  if (newest.is_whole) return 1;
  std::set<PartitionIndex> seen;
  for (const FlushPart& part : parts) {
    if (part.is_whole) break;
    const bool is_same = newest.batch == BatchId{0} ? newest.time_ms - part.time_ms <= kSpreadMsMax
                                                    : part.id == newest.id;
    if (!is_same || part.batch != newest.batch || !seen.insert(part.partition).second) break;
  }
  return seen.size();
}

}  // namespace

Result<ChosenFlush> choose_flush(std::vector<FlushPart> parts, uint16_t partitions,
                                 const FlushFilter& filter) {
  std::vector<FlushPart> ambiguous = drop_swaps(parts);
  sort_and_filter(parts, filter);
  sort_and_filter(ambiguous, filter);
  if (!ambiguous.empty() && (parts.empty() || ambiguous.front().version > parts.front().version)) {
    return Error{
        Errc::invalid_argument,
        fmt::format(
            "the change at {} flushed or swapped databases, and releases before 0.4.0 don't log "
            "which. Use --until with an earlier time; add --before-flush only if it was a swap",
            format_time(ambiguous.front().time_ms))};
  }
  if (parts.empty()) return Error{Errc::not_found, "the logs hold no such flush"};
  const size_t count = count_last_flush(parts);
  const FlushPart& first = parts[count - 1];
  const Bound at_first{.version = first.version};
  ChosenFlush flush{.bounds = {.others = at_first, .partitions = std::vector(partitions, at_first)},
                    .time_ms = first.time_ms,
                    .batch = first.batch,
                    .databases = {},
                    .missed = first.is_whole ? 0 : partitions - std::min<size_t>(partitions, count),
                    .previous_ms = std::nullopt};
  for (const FlushPart& part : std::span(parts).first(count)) {
    if (partitions > 0) flush.bounds.partitions[raw(part.partition)].version = part.version;
    flush.databases.insert(part.databases.begin(), part.databases.end());
    flush.is_certain = flush.is_certain || part.kind == FlushPart::Kind::flush;
  }
  if (count == parts.size()) return flush;
  const int64_t previous_ms = parts[count].time_ms;
  const int64_t spread_ms = parts.front().time_ms - first.time_ms;
  const bool may_mix = partitions > 1 && first.batch == BatchId{0} && !parts[count].is_whole;
  if (may_mix && first.time_ms - previous_ms <= spread_ms && first.time_ms >= previous_ms) {
    return Error{Errc::invalid_argument,
                 fmt::format("the flushes around {} are too close together to tell them apart. Use "
                             "--until with a time before them, without --before-flush",
                             format_time(first.time_ms))};
  }
  flush.previous_ms = previous_ms;
  return flush;
}

}  // namespace quoris::tools::restore
