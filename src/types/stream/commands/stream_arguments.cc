#include "types/stream/commands/stream_arguments.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <limits>

#include "base/text.h"
#include "types/stream/commands/stream_errors.h"

namespace quoris::command {

namespace {

using store::StreamId;
using store::StreamTrim;

// Longer texts are no ids to Redis.
constexpr size_t kIdTextMax = 127;

// If XADD and XTRIM name no LIMIT for an approximate trim.
constexpr uint64_t kBlocksTrimmed = 100;
constexpr uint64_t kTrimmedWithoutNodes = 10'000;
constexpr uint64_t kTrimmedMost = 1'000'000;

// A number as Redis reads it in an id: what is no canonical one may have space and a sign before
// it, and zeros.
std::optional<uint64_t> number_in_id(std::string_view text) {
  if (const auto number = parse_uint64(text)) return number;
  if (parse_int64(text)) return std::nullopt;  // below zero
  while (!text.empty() && std::isspace(static_cast<unsigned char>(text.front())) != 0) {
    text.remove_prefix(1);
  }
  const bool is_negative = text.starts_with('-');
  if (is_negative || text.starts_with('+')) text.remove_prefix(1);
  text.remove_prefix(std::min(text.find_first_not_of('0'), text.empty() ? 0 : text.size() - 1));
  const auto number = parse_uint64(text);
  if (!number) return std::nullopt;
  return is_negative ? 0 - *number : *number;
}

// What stands before a zero byte, as in Redis.
std::string_view id_text(std::string_view text) { return text.substr(0, text.find('\0')); }

// `star`: "<ms>-*" is fine, and leaves it true.
std::optional<StreamId> read_id(std::string_view text, uint64_t number, bool* star) {
  if (text.size() > kIdTextMax) return std::nullopt;
  text = id_text(text);
  const size_t dash = text.find('-');
  const auto ms = number_in_id(text.substr(0, dash));
  const bool may_end_in_star = star != nullptr;
  if (may_end_in_star) *star = false;
  if (!ms) return std::nullopt;
  if (dash == std::string_view::npos) return StreamId{.ms = *ms, .seq = number};
  const std::string_view rest = text.substr(dash + 1);
  if (may_end_in_star && rest == "*") {
    *star = true;
    return StreamId{.ms = *ms};
  }
  const auto seq = number_in_id(rest);
  if (!seq) return std::nullopt;
  return StreamId{.ms = *ms, .seq = *seq};
}

Parsed<StreamId> id_or_error(const std::optional<StreamId>& id) {
  if (!id) return std::string(errors::kBadStreamId);
  return *id;
}

// MAXLEN or MINID, whose word stands at `at`; leaves `at` at its last word.
std::string parse_threshold(DataContext& context, bool by_length, size_t& at, StreamTrim& trim) {
  if (trim.by != StreamTrim::By::none) return std::string(errors::kTwoTrims);
  const bool has_more = at + 2 < context.count();
  const std::string_view next = context.argument(at + 1);
  trim.approximate = has_more && next == "~";
  if (trim.approximate || (has_more && next == "=")) ++at;
  ++at;
  if (by_length) {
    const auto length = integer_argument(context.argument(at));
    if (!length) return length.error();
    if (*length < 0) return std::string(errors::kMaxlenNegative);
    trim.by = StreamTrim::By::length;
    trim.length = static_cast<uint64_t>(*length);
    return {};
  }
  const auto id = stream_id_argument(context.argument(at));
  if (!id) return id.error();
  trim.by = StreamTrim::By::id;
  trim.from_id = *id;
  return {};
}

std::string parse_new_id(std::string_view text, NewStreamId& id) {
  bool star = false;
  const auto read = read_id(text, 0, &star);
  if (!read) return std::string(errors::kBadStreamId);
  id = {.given = star ? NewStreamId::Given::time : NewStreamId::Given::all, .id = *read};
  return {};
}

// `words`: the producer, and the iid unless the option is IDMPAUTO.
std::string_view parse_idmp(std::span<const std::string_view> words, TrimOptions& options) {
  const bool is_auto = words.size() == 1;
  if (options.idmp) return errors::kIdmpRepeated;
  if (words[0].empty()) {
    return is_auto ? errors::kIdmpAutoWithoutProducer : errors::kIdmpWithoutProducer;
  }
  if (words.back().empty()) return errors::kIdmpWithoutIid;
  options.idmp = IdmpOption{.producer = words[0], .iid = is_auto ? std::string_view() : words[1]};
  return {};
}

uint64_t usual_limit(DataContext& context) {
  const uint64_t node = context.store().limits().stream_node_max_entries;
  if (node == 0) return kTrimmedWithoutNodes;
  return std::min(node, kTrimmedMost / kBlocksTrimmed) * kBlocksTrimmed;
}

std::string check_limit(DataContext& context, bool is_add, bool has_limit, StreamTrim& trim) {
  const bool trims = trim.by != StreamTrim::By::none;
  if (trim.limit != 0 && !trims) return std::string(errors::kLimitWithoutTrim);
  if (!is_add && !trims) return std::string(errors::kTrimWithoutStrategy);
  if (has_limit && !trim.approximate) return std::string(errors::kLimitOfExactTrim);
  if (!has_limit && trim.approximate) trim.limit = usual_limit(context);
  return {};
}

// Two numbers and a dash.
constexpr size_t kIdCharactersMax = 2 * kInt64TextMax + 1;

std::string_view format_stream_id(StreamId id, char (&text)[kIdCharactersMax]) {
  char* end = std::to_chars(text, text + kInt64TextMax, id.ms).ptr;
  *end++ = '-';
  return {text, std::to_chars(end, end + kInt64TextMax, id.seq).ptr};
}

}  // namespace

Parsed<StreamId> stream_id_argument(std::string_view text, uint64_t number) {
  return id_or_error(read_id(text, number, nullptr));
}

Parsed<std::vector<StreamId>> stream_id_arguments(std::span<const std::string_view> words) {
  std::vector<StreamId> ids;
  ids.reserve(words.size());
  for (const std::string_view word : words) {
    const auto id = stream_id_argument(word);
    if (!id) return id.error();
    ids.push_back(*id);
  }
  return ids;
}

Parsed<StreamId> stream_edge_argument(std::string_view text, uint64_t number) {
  if (text.size() <= kIdTextMax && id_text(text) == "-") return StreamId{};
  if (text.size() <= kIdTextMax && id_text(text) == "+") return store::kStreamIdMax;
  return stream_id_argument(text, number);
}

Parsed<StreamId> interval_start(std::string_view text) {
  if (text.size() < 2 || text.front() != '(') return stream_edge_argument(text, 0);
  auto id = stream_id_argument(text.substr(1), 0);
  if (!id) return id;
  if (*id == store::kStreamIdMax) return std::string(errors::kBadIntervalStart);
  return store::next_id(*id);
}

Parsed<StreamId> interval_end(std::string_view text) {
  constexpr uint64_t kLast = std::numeric_limits<uint64_t>::max();
  if (text.size() < 2 || text.front() != '(') return stream_edge_argument(text, kLast);
  auto id = stream_id_argument(text.substr(1), kLast);
  if (!id) return id;
  if (*id == store::kNoStreamId) return std::string(errors::kBadIntervalEnd);
  return store::previous_id(*id);
}

Parsed<TrimOptions> parse_trim(DataContext& context, bool is_add) {
  TrimOptions options;
  bool has_limit = false;
  size_t at = 2;
  for (; at < context.count(); ++at) {
    const std::string_view word = context.argument(at);
    const bool has_more = at + 1 < context.count();
    std::string error;
    if (is_add && word == "*") break;
    const bool by_length = is(word, "MAXLEN");
    if ((by_length || is(word, "MINID")) && has_more) {
      error = parse_threshold(context, by_length, at, options.trim);
    } else if (is(word, "LIMIT") && has_more) {
      const auto limit = integer_argument(context.argument(++at));
      if (!limit) return limit.error();
      if (*limit < 0) return std::string(errors::kTrimLimitNegative);
      options.trim.limit = static_cast<uint64_t>(*limit);
      has_limit = true;
    } else if (is_add && is(word, "NOMKSTREAM")) {
      options.no_stream = true;
    } else if (const auto policy = reference_policy_of(word); policy && !options.references) {
      options.references = policy;
    } else if (is_add && is(word, "IDMPAUTO") && has_more) {
      error = parse_idmp(context.arguments().subspan(++at, 1), options);
    } else if (is_add && is(word, "IDMP") && at + 2 < context.count()) {
      error = parse_idmp(context.arguments().subspan(at + 1, 2), options);
      at += 2;
    } else if (is_add) {
      error = parse_new_id(word, options.id);
      if (error.empty() && options.idmp && !context.is_replayed()) {
        error = errors::kIdmpWithExplicitId;
      }
      if (error.empty()) break;
    } else {
      error = errors::kSyntax;
    }
    if (!error.empty()) return error;
  }
  options.fields_at = at + 1;
  const std::string error = check_limit(context, is_add, has_limit, options.trim);
  if (!error.empty()) return error;
  return options;
}

std::string stream_id_text(StreamId id) {
  char text[kIdCharactersMax];
  return std::string(format_stream_id(id, text));
}

void reply_id(DataContext& context, StreamId id) {
  char text[kIdCharactersMax];
  context.reply().bulk(format_stream_id(id, text));
}

void reply_entry(DataContext& context, const store::StreamEntry& entry, size_t extra) {
  context.step();
  context.reply().array(2 + extra);
  reply_id(context, entry.id);
  context.reply().array(entry.fields * 2);
  entry.for_each([&context](const store::StringView& field, const store::StringView& value) {
    reply_element(context, field);
    reply_element(context, value);
  });
}

void record_sighting(DataContext& context, const store::StreamGroup& group,
                     std::string_view consumer, store::StreamRecords& records) {
  const store::StreamConsumer* known = group.find(consumer);
  records.consumer(consumer, context.now_ms(),
                   known == nullptr ? store::kNeverActive : known->active_ms);
}

void note_poll(DataContext& context, const store::StreamGroup& group, std::string_view consumer) {
  const store::StreamConsumer* known = group.find(consumer);
  if (known != nullptr) known->polled_ms = context.now_ms();
}

}  // namespace quoris::command
