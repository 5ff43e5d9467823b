// How many of a stream's entries a group has read, and how many it has before it.
//
// A group counts what it reads. The count is lost where XDEL has made gaps or an id was chosen
// freely, and found again where the stream's own count of additions says it.
// Source: the replies of redis-server 8.8. Version 7.0 keeps counting across trimmed entries, so
// its lag stays too high.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>

#include "types/stream/value/stream_value.h"

namespace quoris::store {

// Redis 8.10 refuses a whole RDB file in which a group has read more entries than were added.
[[nodiscard]] inline int64_t capped_read_count(int64_t count, uint64_t added) {
  return count > 0 && static_cast<uint64_t>(count) > added ? static_cast<int64_t>(added) : count;
}

// Entries ever added up to this id; nothing if that can't be known.
[[nodiscard]] inline std::optional<uint64_t> added_up_to(const StreamValue& stream, StreamId id) {
  const StreamState& state = stream.state();
  if (state.added == 0) return 0;
  if (id == state.last_id || (stream.size() == 0 && id < state.last_id)) return state.added;
  if (id > state.last_id) return std::nullopt;
  const StreamId first = stream.first_id();
  const bool has_gaps = state.erased_id != kNoStreamId && state.erased_id >= first;
  if (has_gaps || id > first) return std::nullopt;
  return state.added - stream.size() + (id == first ? 1 : 0);
}

// XDEL may have left gaps from `id` on.
[[nodiscard]] inline bool has_gaps_from(const StreamValue& stream, StreamId id) {
  const StreamId erased = stream.state().erased_id;
  return stream.size() > 0 && erased != kNoStreamId && stream.first_id() <= erased && id <= erased;
}

// Whether a group at `position` can trust its count: no entry after it was trimmed or deleted.
[[nodiscard]] inline bool is_count_valid(const StreamValue& stream, StreamId position,
                                         int64_t count) {
  return count != StreamGroup::kUnknown && position >= stream.first_id() &&
         !has_gaps_from(stream, position);
}

// The count of a group at `position` after it has read the next entry, `id`.
[[nodiscard]] inline int64_t count_read(const StreamValue& stream, StreamId position,
                                        int64_t before, StreamId id) {
  constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
  if (is_count_valid(stream, position, before)) {
    return before == kMost ? StreamGroup::kUnknown
                           : capped_read_count(before + 1, stream.state().added);
  }
  if (stream.state().added == 0) return before;
  const auto read = added_up_to(stream, id);
  return read && *read <= uint64_t{kMost} ? static_cast<int64_t>(*read) : StreamGroup::kUnknown;
}

// Entries that the group has not read; nothing if that can't be known.
[[nodiscard]] inline std::optional<int64_t> lag_of(const StreamValue& stream,
                                                   const StreamGroup& group) {
  const uint64_t added = stream.state().added;
  if (added == 0 || stream.size() == 0) return 0;
  const StreamId first = stream.first_id();
  if (group.last_id < first && stream.state().erased_id < first) {
    return static_cast<int64_t>(stream.size());
  }
  if (group.entries_read != StreamGroup::kUnknown && !has_gaps_from(stream, group.last_id)) {
    return static_cast<int64_t>(added - static_cast<uint64_t>(group.entries_read));
  }
  const auto read = added_up_to(stream, group.last_id);
  if (!read) return std::nullopt;
  return static_cast<int64_t>(added - *read);
}

}  // namespace quoris::store
