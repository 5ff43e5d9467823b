#include "types/stream/commands/idempotence.h"

#include <algorithm>
#include <bit>

#include "base/hash.h"
#include "base/planted.h"
#include "rdb/value_writer.h"
#include "types/stream/commands/stream_commands.h"
#include "types/stream/commands/stream_errors.h"
#include "types/stream/value/stream_access.h"

namespace quoris::command {

namespace {

using store::IdmpConfig;
using store::IdmpState;
using store::StreamId;
using store::StreamProducers;
using store::StreamRecords;
using store::StreamValue;

// Active expiry rests under REPLICAOF, so each new iid also removes a few expired ones.
constexpr size_t kExpiredPerIid = 2;

// IDMP-MAXSIZE evicts no younger iid, so that a pipeline of any length can be sent again.
constexpr uint64_t kIidRetentionMs = 15'000;
// While a stream's last ID is ahead of the clock, the time in its IDs stands still. An iid then
// becomes old after so many entries.
constexpr uint64_t kIidRetentionEntries = 100'000;
// More than one, so that the iids of a burst go away.
constexpr size_t kEvictedPerIid = 2;

// The age is measured at the new entry, not by the clock, so followers evict the same iids.
bool is_evictable_iid(StreamId tracked, StreamId added) {
  if (QUORIS_PLANTED("streams: a young idempotent ID is evicted")) return true;
  if (added <= tracked) return false;
  if (added.ms == tracked.ms) return added.seq - tracked.seq >= kIidRetentionEntries;
  return added.ms - tracked.ms >= kIidRetentionMs;
}

void evict_iids(const StreamProducers::Producer& producer, uint64_t max_size, StreamId added,
                StreamRecords& records) {
  size_t excess = std::min(net_growth(producer.iids.size() + 1, max_size), kEvictedPerIid);
  for (const store::TrackedIid* oldest : producer.by_age) {
    if (excess-- == 0 || !is_evictable_iid(oldest->entry, added)) return;
    records.no_iid(*oldest->producer, oldest->iid);
  }
}

const StreamProducers* producers_of(const StreamValue* stream) {
  return stream == nullptr ? nullptr : stream->producers();
}

// Returns null after replying with an error.
store::Entry* find_for_idmp(DataContext& context) {
  store::Entry* entry = context.find_for_write(context.key(1));
  if (!check_type(context, entry, store::Type::stream)) return nullptr;
  if (entry == nullptr) context.reply().error(errors::kNoSuchKey);
  return entry;
}

// Returns `config` as the options of XCFGSET change it.
Parsed<IdmpConfig> parse_idmp_config(DataContext& context, IdmpConfig config) {
  struct Option {
    std::string_view name;
    uint64_t& value;
    uint64_t max;
    std::string_view unit;
    bool is_given = false;
  };

  Option duration{"IDMP-DURATION", config.duration_s, IdmpConfig::kDurationMaxS, "seconds"};
  Option size{"IDMP-MAXSIZE", config.max_size, IdmpConfig::kSizeMax, "entries"};
  if (context.count() == 2) return std::string(errors::kNoIdmpParameter);
  for (size_t at = 2; at < context.count(); at += 2) {
    Option& option = is(context.argument(at), duration.name) ? duration : size;
    if (!is(context.argument(at), option.name) || at + 1 == context.count()) {
      return std::string(errors::kSyntax);
    }
    if (option.is_given) return errors::idmp_option_repeated(option.name);
    const auto number = integer_argument(context.argument(at + 1));
    if (!number) return number.error();
    option.value = static_cast<uint64_t>(*number);
    if (option.value == 0 || option.value > option.max) {
      return errors::idmp_option_out_of_range(option.name, option.max, option.unit);
    }
    option.is_given = true;
  }
  return config;
}

}  // namespace

IdmpState idmp_state_of(DataContext& context, const StreamValue* stream) {
  const StreamProducers* producers = producers_of(stream);
  return producers == nullptr ? IdmpState{.config = context.settings().idmp} : producers->state;
}

// IDMPAUTO gives the same 16 bytes as in Redis 8.8, so that a duplicate is still recognised after
// the stream has moved from or to that server. The order of the pairs does not matter.
std::string iid_of(const IdmpOption& option, std::span<const std::string_view> fields_and_values) {
  if (!option.iid.empty()) return std::string(option.iid);
  Hash128 sum;
  Hash128 parity;
  std::string bytes;
  for (size_t i = 0; i < fields_and_values.size(); i += 2) {
    bytes = fields_and_values[i];
    rdb::append_little(bytes, fields_and_values[i].size(), sizeof(uint64_t));
    bytes += fields_and_values[i + 1];
    const Hash128 pair = hash_128(bytes);
    sum = {.low = sum.low + pair.low, .high = sum.high + pair.high};
    parity = {.low = parity.low ^ pair.low, .high = parity.high ^ pair.high};
  }
  std::string iid;
  rdb::append_little(iid, sum.low ^ std::rotl(parity.high, 1), sizeof sum.low);
  rdb::append_little(iid, sum.high ^ std::rotl(parity.low, 1), sizeof sum.high);
  return iid;
}

std::optional<StreamId> find_iid(const StreamValue* stream, std::string_view producer,
                                 std::string_view iid) {
  const StreamProducers* producers = producers_of(stream);
  const store::TrackedIid* tracked =
      producers == nullptr ? nullptr : producers->find(producer, iid);
  return tracked == nullptr ? std::nullopt : std::optional(tracked->entry);
}

void record_iid(DataContext& context, const StreamValue* stream, std::string_view producer,
                std::string_view iid, StreamId entry, StreamRecords& records) {
  IdmpState state = idmp_state_of(context, stream);
  ++state.added;
  records.idmp(state);
  if (const StreamProducers* producers = producers_of(stream)) {
    if (context.is_replayed()) {
      store::record_expired_iids(*producers, context.now_ms(), kExpiredPerIid, records);
    }
    const auto own = producers->producers().find(producer);
    if (own != producers->producers().end() && !own->second.iids.contains(iid)) {
      evict_iids(own->second, state.config.max_size, entry, records);
    }
  }
  records.iid(producer, iid, entry);
}

void count_duplicate(DataContext& context, const store::HashedKey& key, store::Entry& entry) {
  IdmpState state = idmp_state_of(context, stream_of(&entry));
  ++state.duplicates;
  StreamRecords records;
  records.idmp(state);
  store::change_stream(context.writer(), key, &entry, {.records = records});
}

void handle_xcfgset(DataContext& context) {
  store::Entry* entry = find_for_idmp(context);
  if (entry == nullptr) return;
  const StreamValue& stream = store::stream_in(*entry);
  IdmpState state = idmp_state_of(context, &stream);
  const auto config = parse_idmp_config(context, state.config);
  if (!config) return context.reply().error(config.error());
  if (stream.producers() == nullptr && !context.require_growth(sizeof(store::StreamProducers))) {
    return;
  }
  if (stream.producers() == nullptr || *config != state.config) {
    state.config = *config;
    StreamRecords records;
    records.no_idmp();
    records.idmp(state);
    store::change_stream(context.writer(), context.key(1), entry, {.records = records});
  }
  context.reply().ok();
}

void handle_xidmprecord(DataContext& context) {
  const std::string_view producer = context.argument(2);
  const std::string_view iid = context.argument(3);
  const auto id = stream_id_argument(context.argument(4));
  if (!id) return context.reply().error(id.error());
  if (producer.empty()) return context.reply().error(errors::kProducerEmpty);
  if (iid.empty()) return context.reply().error(errors::kIidEmpty);
  store::Entry* entry = find_for_idmp(context);
  if (entry == nullptr) return;
  const StreamValue& stream = store::stream_in(*entry);
  if (!stream.contains(*id)) return context.reply().error(errors::kNoSuchMessage);
  const auto known = find_iid(&stream, producer, iid);
  // A followed server may have forgotten an iid that is still known here.
  if (known && *known != *id && !context.is_replayed()) {
    return context.reply().error(errors::kIidOfOtherEntry);
  }
  if (known != *id) {
    StreamRecords records;
    record_iid(context, &stream, producer, iid, *id, records);
    store::change_stream(context.writer(), context.key(1), entry, {.records = records});
  }
  context.reply().ok();
}

}  // namespace quoris::command
