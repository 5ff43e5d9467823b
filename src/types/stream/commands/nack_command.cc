// XNACK: releases pending entries, so that any consumer can claim them at once.
//
// See store::kReleasedOwner for how released entries are stored.
#include <limits>
#include <map>
#include <optional>

#include "types/stream/commands/group_memory.h"
#include "types/stream/commands/stream_arguments.h"
#include "types/stream/commands/stream_commands.h"
#include "types/stream/commands/stream_errors.h"
#include "types/stream/value/stream_access.h"

namespace quoris::command {

namespace {

using store::StreamGroup;
using store::StreamId;

// The effect on an entry's delivery count.
enum class NackMode : uint8_t {
  silent,  // the last delivery does not count
  fail,    // unchanged
  fatal,   // set to the maximum
};

struct NackRequest {
  NackMode mode = NackMode::fail;
  std::span<const std::string_view> ids;
  std::optional<uint64_t> deliveries;  // RETRYCOUNT, which overrides the mode
  bool forces = false;                 // also releases entries that are not pending
};

std::optional<NackMode> nack_mode_of(std::string_view word) {
  if (is(word, "SILENT")) return NackMode::silent;
  if (is(word, "FAIL")) return NackMode::fail;
  if (is(word, "FATAL")) return NackMode::fatal;
  return std::nullopt;
}

// `words` begin with the mode.
Parsed<NackRequest> parse_nack(std::span<const std::string_view> words) {
  NackRequest request;
  const auto mode = nack_mode_of(words.front());
  if (!mode) return std::string(errors::kBadNackMode);
  request.mode = *mode;
  for (size_t at = 1; at < words.size(); ++at) {
    const bool has_more = at + 1 < words.size();
    if (is(words[at], "FORCE")) {
      request.forces = true;
    } else if (is(words[at], "IDS") && has_more) {
      const auto count = integer_argument(words[++at], 1, std::numeric_limits<int32_t>::max(),
                                          errors::kNackCountNotPositive);
      if (!count) return count.error();
      const auto size = static_cast<size_t>(*count);
      if (size >= words.size() - at) return std::string(errors::kTooFewNackIds);
      request.ids = words.subspan(at + 1, size);
      at += size;
    } else if (is(words[at], "RETRYCOUNT") && has_more) {
      const auto count = integer_argument(words[++at]);
      if (!count) return count.error();
      if (*count < 0) return std::string(errors::kRetryCountNegative);
      request.deliveries = static_cast<uint64_t>(*count);
    } else {
      return errors::unknown_nack_option(words[at]);
    }
  }
  if (request.ids.empty()) return std::string(errors::kNackIdsMissing);
  return request;
}

uint64_t deliveries_after_nack(const NackRequest& request, uint64_t before) {
  if (request.deliveries) return *request.deliveries;
  if (request.mode == NackMode::fatal) return store::kDeliveryCountMax;
  return request.mode == NackMode::silent && before > 0 ? before - 1 : before;
}

}  // namespace

void handle_xnack(DataContext& context) {
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_write(key);
  if (!check_type(context, entry, store::Type::stream)) return;
  const std::string_view name = context.argument(2);
  const store::StreamValue* stream = stream_of(entry);
  const StreamGroup* group = stream == nullptr ? nullptr : stream->find_group(name);
  if (group == nullptr) return context.reply().error(errors::no_key_or_group(key.bytes, name));
  const auto request = parse_nack(context.arguments().subspan(3));
  if (!request) return context.reply().error(request.error());
  const auto ids = stream_id_arguments(request->ids);
  if (!ids) return context.reply().error(ids.error());
  const uint64_t forced = request->forces ? growth_by_force(*stream, *group, *ids) : 0;
  const uint64_t growth =
      forced + group->growth_by_consumer(store::kReleasedOwner) + group->growth_by_claim_order();
  if (!context.require_growth(growth, forced > 0 ? Growth::ordinary : Growth::consumer)) return;

  store::StreamRecords records;
  records.in_group(name);
  records.consumer(store::kReleasedOwner, context.now_ms());
  int64_t rank = 0;
  std::map<StreamId, uint64_t> deliveries;  // an ID may be given twice
  size_t released = 0;
  for (const StreamId id : *ids) {
    context.step();
    const auto found = group->pending().find(id);
    const bool is_pending = found != group->pending().end();
    if (!is_pending && !(request->forces && stream->contains(id))) continue;
    uint64_t& count =
        deliveries.try_emplace(id, is_pending ? found->second.deliveries : 0).first->second;
    count = deliveries_after_nack(*request, count);
    // This may build the group's index, whose memory is counted only with a change.
    if (released == 0) rank = group->last_release_rank(context.breath());
    if (rank < std::numeric_limits<int64_t>::max()) ++rank;
    records.pending(id, rank, count);
    ++released;
  }
  if (released > 0) {
    store::change_stream(context.writer(), key, entry,
                         {.records = records, .changes = released, .wakes = true});
  }
  context.reply().integer(static_cast<int64_t>(released));
}

}  // namespace quoris::command
