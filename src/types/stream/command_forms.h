// The stream commands that both whole streams and their changes are written as. Pure.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include "base/command_sink.h"
#include "types/stream/value/stream_value.h"

namespace quoris::types::stream {

// Runs `ARGV[1] key ARGV[2]...` and ignores an error. translate_stream_command() unwraps it.
// Stored journals have this text, so it must not change.
inline constexpr std::string_view kOptionalCommandScript =
    "redis.pcall(ARGV[1],KEYS[1],unpack(ARGV,2))";

[[nodiscard]] inline std::string text_of(store::StreamId id) {
  return fmt::format("{}-{}", id.ms, id.seq);
}

// Commands take no count beyond int64_t.
[[nodiscard]] inline std::string text_of_count(uint64_t count) {
  return std::to_string(std::min<uint64_t>(count, INT64_MAX));
}

// Writes `head id... tail` as often as the IDs need.
inline void write_with_ids(std::initializer_list<std::string_view> head,
                           std::span<const store::StreamId> ids, CommandSink& out,
                           std::initializer_list<std::string_view> tail = {}) {
  constexpr size_t kIdsMax = 1'000;
  while (!ids.empty()) {
    const size_t count = std::min(kIdsMax, ids.size());
    out.begin(*head.begin(), head.size() - 1 + count + tail.size());
    for (const std::string_view word : std::span(head).subspan(1)) out.word(word);
    for (const store::StreamId id : ids.first(count)) out.word(text_of(id));
    for (const std::string_view word : tail) out.word(word);
    ids = ids.subspan(count);
  }
}

// REQUIRES: the entries exist, because XCLAIM settles any other ID.
inline void write_claim(std::string_view key, std::string_view group, std::string_view consumer,
                        std::span<const store::StreamId> ids, const store::StreamPending& pending,
                        CommandSink& out) {
  write_with_ids({"XCLAIM", key, group, consumer, "0"}, ids, out,
                 {"TIME", std::to_string(pending.delivered_ms), "RETRYCOUNT",
                  text_of_count(pending.deliveries), "FORCE", "JUSTID"});
}

inline void write_state(std::string_view key, const store::StreamState& state, CommandSink& out) {
  out.command({"XSETID", key, text_of(state.last_id), "ENTRIESADDED", text_of_count(state.added),
               "MAXDELETEDID", text_of(state.erased_id)});
}

// `head` is the command up to its options.
inline void write_idmp_config(std::initializer_list<std::string_view> head,
                              const store::IdmpConfig& config, CommandSink& out) {
  out.command(head,
              std::to_array<std::string_view>({"IDMP-DURATION", std::to_string(config.duration_s),
                                               "IDMP-MAXSIZE", std::to_string(config.max_size)}));
}

}  // namespace quoris::types::stream
