#include "persistence/time_marks.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "base/text.h"

namespace quoris::persistence {

namespace {

constexpr std::string_view kMarkPrefix = "clock ";

bool is_mark_with(std::string_view prefix, const store::Mutation& mutation) {
  return mutation.version == store::kNoVersion && mutation.kind == store::MutationKind::remove &&
         mutation.key.starts_with(prefix);
}

}  // namespace

bool is_commit_record(const store::Mutation& mutation) {
  return is_mark_with(kCommitRecordPrefix, mutation);
}

bool is_log_mark(const store::Mutation& mutation) {
  return is_mark_with(kMarkPrefix, mutation) || is_commit_record(mutation);
}

store::Version newest_version(std::span<const store::Mutation> batch) {
  store::Version newest = store::kNoVersion;
  for (const store::Mutation& mutation : batch) newest = std::max(newest, mutation.version);
  return newest;
}

std::optional<store::Mutation> TimeMarker::next(int64_t clock_ms, store::Version last) {
  const int64_t until_ms = store::version_ms(last);
  if (until_ms > clock_ms + tolerance_ms_) {
    if (is_marked_in_turn_ && marked_ms_ == clock_ms && marked_until_ms_ == until_ms) {
      return std::nullopt;
    }
    is_marked_in_turn_ = true;
    marked_ms_ = clock_ms;
    marked_until_ms_ = until_ms;
    key_ = fmt::format("{}{} {}", kMarkPrefix, clock_ms, until_ms - clock_ms);
  } else if (marked_ms_) {
    marked_ms_.reset();
    key_ = fmt::format("{}0 0", kMarkPrefix);
  } else {
    return std::nullopt;
  }
  return store::Mutation{.kind = store::MutationKind::remove, .db = db_, .key = key_, .value = {}};
}

bool LogClock::on_batch(std::span<const store::Mutation> batch) {
  if (batch.size() != 1 || !is_log_mark(batch.front())) {
    if (marked_ms_ && store::version_ms(newest_version(batch)) > until_ms_) marked_ms_.reset();
    return true;
  }
  if (is_commit_record(batch.front())) return false;
  const std::string_view text = batch.front().key.substr(kMarkPrefix.size());
  const size_t space = text.find(' ');
  marked_ms_ = parse_int64(text.substr(0, space));
  const uint64_t lead_ms = parse_uint64(text.substr(space + 1)).value_or(0);
  until_ms_ = static_cast<int64_t>(static_cast<uint64_t>(marked_ms_.value_or(0)) + lead_ms);
  return false;
}

int64_t LogClock::time_of(store::Version version) const {
  const int64_t version_ms = store::version_ms(version);
  return std::min(version_ms, marked_ms_.value_or(version_ms));
}

}  // namespace quoris::persistence
