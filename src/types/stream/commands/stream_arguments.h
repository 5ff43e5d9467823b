// What stream handlers share: ids and trims as arguments, ids and entries as replies.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "command/args.h"
#include "command/value_access.h"
#include "types/stream/commands/references.h"
#include "types/stream/value/stream_access.h"

namespace quoris::command {

// "<ms>-<number>" or "<ms>" alone, whose number is `number` then.
[[nodiscard]] Parsed<store::StreamId> stream_id_argument(std::string_view text,
                                                         uint64_t number = 0);
// The same; "-" and "+" are the first and the last id.
[[nodiscard]] Parsed<store::StreamId> stream_edge_argument(std::string_view text, uint64_t number);

// A list of IDs, in the order given.
[[nodiscard]] Parsed<std::vector<store::StreamId>> stream_id_arguments(
    std::span<const std::string_view> words);

// The ends of an interval: "(" before an id leaves it out.
[[nodiscard]] Parsed<store::StreamId> interval_start(std::string_view text);
[[nodiscard]] Parsed<store::StreamId> interval_end(std::string_view text);

// The id of XADD.
struct NewStreamId {
  enum class Given : uint8_t { nothing, time, all };  // "*", "<ms>-*", "<ms>-<number>"

  Given given = Given::nothing;
  store::StreamId id;
};

// IDMP or IDMPAUTO of XADD.
struct IdmpOption {
  std::string_view producer;
  std::string_view iid;  // empty for IDMPAUTO
};

// The options of XADD and XTRIM behind the key.
struct TrimOptions {
  store::StreamTrim trim;
  std::optional<ReferencePolicy> references;
  bool no_stream = false;  // NOMKSTREAM
  std::optional<IdmpOption> idmp;
  NewStreamId id;
  size_t fields_at = 0;  // XADD: the argument behind the id
};

[[nodiscard]] Parsed<TrimOptions> parse_trim(DataContext& context, bool is_add);

[[nodiscard]] std::string stream_id_text(store::StreamId id);

void reply_id(DataContext& context, store::StreamId id);

// An array of the id, and of fields and values in turn.
// The caller appends `extra` more elements to the array.
void reply_entry(DataContext& context, const store::StreamEntry& entry, size_t extra = 0);

// Writes the records that delete entries as XDEL does. REQUIRES: `ids` is sorted and not empty.
template <class Ids>
void record_deletions(const store::StreamValue& stream, const Ids& ids,
                      store::StreamRecords& records) {
  for (const store::StreamId id : ids) records.erased(id);
  store::StreamState state = stream.state();
  state.erased_id = std::max(state.erased_id, *ids.rbegin());
  records.state(state);
}

// Writes the record of a consumer that is created, or reads, without getting a new pending entry.
// `group` is the one that `records` named last.
void record_sighting(DataContext& context, const store::StreamGroup& group,
                     std::string_view consumer, store::StreamRecords& records);

// Resets the idle time of a consumer whose read or claim found nothing, if the consumer exists.
void note_poll(DataContext& context, const store::StreamGroup& group, std::string_view consumer);

// Null if there is no entry. REQUIRES: it holds a stream.
[[nodiscard]] inline const store::StreamValue* stream_of(const store::Entry* entry) {
  return entry == nullptr ? nullptr : &store::stream_in(*entry);
}

}  // namespace quoris::command
