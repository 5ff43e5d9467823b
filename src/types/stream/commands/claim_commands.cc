// XCLAIM and XAUTOCLAIM: pending entries change their consumer.
#include <algorithm>
#include <functional>
#include <limits>
#include <optional>
#include <set>
#include <vector>

#include "types/stream/commands/group_memory.h"
#include "types/stream/commands/stream_arguments.h"
#include "types/stream/commands/stream_commands.h"
#include "types/stream/value/stream_access.h"

namespace quoris::command {

namespace {

using store::StreamGroup;
using store::StreamId;
using store::StreamPending;
using store::StreamRecords;
using store::StreamValue;

struct ClaimOptions {
  int64_t idle_ms_min = 0;
  std::vector<StreamId> ids;
  std::optional<int64_t> delivered_ms;
  std::optional<uint64_t> deliveries;
  StreamId last_id;
  bool forces = false;
  bool ids_only = false;
};

// What a claim does, noted until it is through: the replies first, then one change.
class Claim {
 public:
  Claim(DataContext& context, const StreamGroup& group) : context_(context) {
    is_known_ = group.find(context.argument(3)) != nullptr;
    note_poll(context, group, context.argument(3));
    records_.in_group(context.argument(2));
  }

  StreamRecords& records() { return records_; }

  void settle(StreamId id) {
    records_.settled(id);
    ++changes_;
  }

  // Replies with the entry and gives it to the consumer.
  void take(const store::StreamEntry& entry, int64_t delivered_ms, uint64_t deliveries,
            bool id_only) {
    if (id_only) {
      reply_id(context_, entry.id);
    } else {
      reply_entry(context_, entry);
    }
    if (!takes_) records_.consumer(context_.argument(3), context_.now_ms());
    takes_ = true;
    records_.pending(entry.id, delivered_ms, deliveries);
    ++changes_;
  }

  void note_change() { ++changes_; }

  void finish(const store::HashedKey& key, store::Entry& entry) {
    const bool makes_consumer = !is_known_;
    if (makes_consumer && !takes_) {
      records_.consumer(context_.argument(3), context_.now_ms(), store::kNeverActive);
      ++changes_;
    }
    if (changes_ == 0 || context_.has_dropped_reply()) return;
    store::change_stream(
        context_.writer(), key, &entry,
        {.records = records_,
         .changes = changes_,
         .event = makes_consumer ? std::string_view("xgroup-createconsumer") : std::string_view()});
  }

 private:
  DataContext& context_;
  StreamRecords records_;
  size_t changes_ = 0;
  bool is_known_ = false;
  bool takes_ = false;
};

std::string parse_claim_option(DataContext& context, size_t& at, ClaimOptions& options) {
  const std::string_view word = context.argument(at);
  if (is(word, "FORCE")) {
    options.forces = true;
    return {};
  }
  if (is(word, "JUSTID")) {
    options.ids_only = true;
    return {};
  }
  if (at + 1 == context.count()) return errors::unknown_claim_option(word);
  const std::string_view argument = context.argument(at + 1);
  if (is(word, "LASTID")) {
    const auto id = stream_id_argument(argument);
    if (!id) return id.error();
    options.last_id = *id;
  } else if (is(word, "IDLE") || is(word, "TIME") || is(word, "RETRYCOUNT")) {
    const auto number = parse_int64(argument);
    if (!number) return errors::bad_claim_option(to_upper(word) + " option", "XCLAIM");
    if (is(word, "IDLE")) {
      options.delivered_ms = static_cast<int64_t>(static_cast<uint64_t>(context.now_ms()) -
                                                  static_cast<uint64_t>(*number));
    } else if (is(word, "TIME")) {
      options.delivered_ms = number;
    } else {
      options.deliveries.reset();
      if (*number >= 0) options.deliveries = static_cast<uint64_t>(*number);
    }
  } else {
    return errors::unknown_claim_option(word);
  }
  ++at;
  return {};
}

Parsed<ClaimOptions> parse_claim(DataContext& context) {
  ClaimOptions options;
  const auto idle_ms = parse_int64(context.argument(4));
  if (!idle_ms) return errors::bad_claim_option("min-idle-time", "XCLAIM");
  options.idle_ms_min = std::max<int64_t>(*idle_ms, 0);
  size_t at = 5;
  for (; at < context.count(); ++at) {
    const auto id = stream_id_argument(context.argument(at));
    if (!id) break;
    options.ids.push_back(*id);
  }
  for (; at < context.count(); ++at) {
    std::string error = parse_claim_option(context, at, options);
    if (!error.empty()) return error;
  }
  const int64_t now_ms = context.now_ms();
  const int64_t wanted_ms = options.delivered_ms.value_or(now_ms);
  const bool can_be = wanted_ms >= 0 && wanted_ms <= context.latest_ms();
  options.delivered_ms = can_be ? wanted_ms : now_ms;
  return options;
}

// Null, and the error is replied, if there is no such key or group.
store::Entry* find_to_claim(DataContext& context, store::Entry* entry) {
  const std::string_view group = context.argument(2);
  if (entry != nullptr && store::stream_in(*entry).find_group(group) != nullptr) return entry;
  context.reply().error(errors::no_key_or_group(context.argument(1), group));
  return nullptr;
}

bool is_idle(DataContext& context, const StreamPending& pending, int64_t idle_ms_min) {
  if (pending.is_released()) return true;
  return idle_ms_min == 0 || context.now_ms() - pending.delivered_ms >= idle_ms_min;
}

// True: it was taken.
bool claim_one(DataContext& context, const StreamGroup& group, StreamValue::Finder& entries,
               const ClaimOptions& options, StreamId id, Claim& claim) {
  const auto found = group.pending().find(id);
  const bool is_pending = found != group.pending().end();
  const store::StreamEntry* const entry = entries.find(id);
  if (entry == nullptr) {
    if (is_pending) claim.settle(id);
    return false;
  }
  if (!is_pending && !options.forces) return false;
  if (is_pending && !is_idle(context, found->second, options.idle_ms_min)) return false;
  const StreamPending before = is_pending ? found->second : StreamPending{.deliveries = 1};
  const uint64_t deliveries = options.ids_only ? before.deliveries : before.next_deliveries();
  claim.take(*entry, *options.delivered_ms, options.deliveries.value_or(deliveries),
             options.ids_only);
  return true;
}

struct AutoClaimOptions {
  int64_t idle_ms_min = 0;
  StreamId start;
  uint64_t count = 100;
  bool ids_only = false;
};

// Entries that one call looks at, for each that it may return.
constexpr uint64_t kLooksPerEntry = 10;

Parsed<AutoClaimOptions> parse_auto_claim(DataContext& context) {
  AutoClaimOptions options;
  const auto idle_ms = parse_int64(context.argument(4));
  if (!idle_ms) return errors::bad_claim_option("min-idle-time", "XAUTOCLAIM");
  options.idle_ms_min = std::max<int64_t>(*idle_ms, 0);
  const auto start = interval_start(context.argument(5));
  if (!start) return start.error();
  options.start = *start;
  for (size_t at = 6; at < context.count(); ++at) {
    if (is(context.argument(at), "COUNT") && at + 1 < context.count()) {
      constexpr int64_t kMost =
          std::numeric_limits<int64_t>::max() / static_cast<int64_t>(sizeof(StreamId));
      const auto count =
          integer_argument(context.argument(++at), 1, kMost, errors::kClaimCountNotPositive);
      if (!count) return count.error();
      options.count = static_cast<uint64_t>(*count);
    } else if (is(context.argument(at), "JUSTID")) {
      options.ids_only = true;
    } else {
      return std::string(errors::kSyntax);
    }
  }
  return options;
}

// Ids that are pending and no entries any more.
using GoneIds = std::vector<StreamId>;

// Replies with an array of what it took. Returns where the next call begins; 0-0: it was through.
StreamId claim_idle(DataContext& context, const StreamValue& stream,
                    const AutoClaimOptions& options, Claim& claim, GoneIds& gone) {
  const StreamGroup::Pending& pending = stream.find_group(context.argument(2))->pending();
  const auto array = context.reply().open();
  size_t taken = 0;
  uint64_t looks = options.count * kLooksPerEntry;
  StreamValue::Finder entries(stream);
  auto at = pending.lower_bound(options.start);
  for (; at != pending.end() && looks > 0 && taken + gone.size() < options.count; ++at, --looks) {
    const auto& [id, one] = *at;
    const store::StreamEntry* const entry = entries.find(id);
    if (entry == nullptr) {
      claim.settle(id);
      gone.push_back(id);
      continue;
    }
    if (!is_idle(context, one, options.idle_ms_min)) continue;
    claim.take(*entry, context.now_ms(), options.ids_only ? one.deliveries : one.next_deliveries(),
               options.ids_only);
    ++taken;
  }
  context.reply().close_array(array, taken);
  return at == pending.end() ? StreamId{} : at->first;
}

}  // namespace

void handle_xclaim(DataContext& context) {
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_read(key);
  if (!check_type(context, entry, store::Type::stream)) return;
  entry = find_to_claim(context, entry);
  if (entry == nullptr) return;
  const auto options = parse_claim(context);
  if (!options) return context.reply().error(options.error());
  const StreamValue& stream = store::stream_in(*entry);
  const StreamGroup& group = *stream.find_group(context.argument(2));
  const uint64_t forced = options->forces ? growth_by_force(stream, group, options->ids) : 0;
  if (!context.require_growth(forced + group.growth_by_consumer(context.argument(3)),
                              forced > 0 ? Growth::ordinary : Growth::consumer)) {
    return;
  }
  std::optional<Claim> claim(std::in_place, context, group);
  if (options->last_id > group.last_id) {
    claim->records().group(context.argument(2), options->last_id, group.entries_read);
    claim->note_change();
  }
  const auto array = context.reply().open();
  size_t taken = 0;
  const bool may_repeat =
      std::ranges::adjacent_find(options->ids, std::greater_equal()) != options->ids.end();
  std::set<StreamId> seen;
  StreamValue::Finder entries(stream);
  for (const StreamId id : options->ids) {
    // The same one twice sees what the first did.
    if (may_repeat && !seen.insert(id).second) {
      claim->finish(key, *entry);
      claim.emplace(context, group);
    }
    if (claim_one(context, group, entries, *options, id, *claim)) ++taken;
  }
  context.reply().close_array(array, taken);
  claim->finish(key, *entry);
}

void handle_xautoclaim(DataContext& context) {
  const store::HashedKey key = context.key(1);
  store::Entry* entry = context.find_for_read(key);
  const auto options = parse_auto_claim(context);
  if (!options) return context.reply().error(options.error());
  if (!check_type(context, entry, store::Type::stream)) return;
  entry = find_to_claim(context, entry);
  if (entry == nullptr) return;
  const StreamValue& stream = store::stream_in(*entry);
  const StreamGroup& group = *stream.find_group(context.argument(2));
  if (!context.require_growth(group.growth_by_consumer(context.argument(3)), Growth::consumer)) {
    return;
  }
  Claim claim(context, group);
  GoneIds gone;
  // The first part of the reply is known last.
  resp::ReplyWriter& reply = context.reply();
  ByteChain entries;
  ByteChain& out = reply.out();
  reply.redirect(entries);
  const StreamId next = claim_idle(context, stream, *options, claim, gone);
  reply.redirect(out);
  reply.array(3);
  reply_id(context, next);
  out.splice(std::move(entries));
  reply.array(gone.size());
  for (const StreamId id : gone) reply_id(context, id);
  claim.finish(key, *entry);
}

}  // namespace quoris::command
