#include "tools/verify/comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "tools/verify/paged_values.h"

namespace quoris::tools {

Comparison::Comparison(const Client::Edge& edge, ServerKeys* source, ServerKeys& target,
                       const ComparisonOptions& options,
                       std::function<void(const Difference&)> report)
    : edge_(edge),
      source_(source),
      target_(target),
      options_(options),
      report_(std::move(report)) {}

void Comparison::Queue::push(Item&& item) {
  bytes += item.key.name.size() + item.key.bytes.size();
  items.push_back(std::move(item));
}

bool Comparison::Queue::is_full(size_t items_max) const {
  return items.size() >= items_max || bytes >= 4 * kValuePartBytes;
}

Status Comparison::add(SourceKey&& key) {
  Item item;
  if (Status read = key.for_each_part(item.expected.visitor()); !read) return read;
  item.expected.finish(key.outline);
  item.expected.expire_at_ms = key.expire_at_ms;
  item.size = key.outline.size;
  if (item.expected.timed_fields > 0) {
    item.key = std::move(key);
  } else {
    item.key.db = key.db;
    item.key.name = std::move(key.name);
  }
  const bool can_wait = item.key.outline.is_whole;
  if (Status queued = enqueue(std::move(item)); !queued || can_wait) return queued;
  return finish();
}

Status Comparison::add(DbIndex db, std::string name) {
  Item item;
  item.key.db = db;
  item.key.name = std::move(name);
  return enqueue(std::move(item));
}

Status Comparison::enqueue(Item&& item) {
  constexpr size_t kBatchKeys = 2'000;
  constexpr size_t kSuspectsMax = 10'000;
  batch_.push(std::move(item));
  if (!batch_.is_full(kBatchKeys)) return ok();
  if (Status done = compare_batch(); !done) return done;
  return suspects_.is_full(kSuspectsMax) ? recheck() : ok();
}

Status Comparison::finish() {
  if (Status done = compare_batch(); !done) return done;
  return recheck();
}

Status Comparison::compare_batch() {
  std::vector<Item> items = std::exchange(batch_, {}).items;
  const size_t count = items.size();
  if (Status done = compare(items); !done) return done;
  compared_ += count;
  for (Item& item : items) suspects_.push(std::move(item));
  return ok();
}

Status Comparison::recheck() {
  constexpr uint64_t kRecheckPauseUs = 250'000;
  std::vector<Item> items = std::exchange(suspects_, {}).items;
  for (uint64_t round = 0; round < options_.rechecks && !items.empty(); ++round) {
    edge_.pause(kRecheckPauseUs);
    if (Status done = compare(items); !done) return done;
  }
  differences_ += items.size();
  for (const Item& item : items) {
    const auto elements = [](const Fingerprint& key) { return key.size + key.timed_fields; };
    const bool is_cut =
        item.size > kValuePartBytes && elements(item.found) < elements(item.expected);
    report_({.key = item.key.name,
             .line = fmt::format("database {}, key {}: {}", raw(item.key.db),
                                 quote_key(item.key.name), item.difference),
             .is_loss = item.found.type.empty() || is_cut});
  }
  return ok();
}

Status Comparison::compare(std::vector<Item>& items) {
  for (auto begin = items.begin(); begin != items.end();) {
    const auto end = std::partition(
        begin, items.end(), [db = begin->key.db](const Item& item) { return item.key.db == db; });
    if (Status done = compare_in_database({begin, end}); !done) return done;
    begin = end;
  }
  std::erase_if(items, [](const Item& item) { return item.difference.empty(); });
  return ok();
}

Status Comparison::compare_in_database(std::span<Item> items) {
  const auto read = [items](ServerKeys& server, Fingerprint Item::*side) {
    if (Status selected = server.select(items.front().key.db); !selected) return selected;
    std::vector<KeyRead> reads;
    for (Item& item : items) reads.push_back({item.key.name, item.size, &(item.*side)});
    return server.read(reads);
  };
  if (source_ != nullptr) {
    if (Status done = read(*source_, &Item::expected); !done) return done;
  }
  if (Status done = read(target_, &Item::found); !done) return done;
  for (Item& item : items) {
    if (options_.on_read) options_.on_read(item.key.name, item.expected);
    item.difference = describe_difference(item);
    const bool are_present = !item.expected.type.empty() && !item.found.type.empty();
    if (!item.difference.empty() || !are_present || item.expected.timed == item.found.timed)
      continue;
    if (Status done = compare_timed_fields(item); !done) return done;
  }
  return ok();
}

bool Comparison::is_same_time(int64_t expected_ms, int64_t found_ms) const {
  const bool is_exact = options_.needs_exact_times && source_ != nullptr &&
                        source_->has_exact_times() && target_.has_exact_times();
  if (is_exact || expected_ms < 0 || found_ms < 0) return expected_ms == found_ms;
  return std::abs(expected_ms - found_ms) <= options_.tolerance_ms;
}

std::string Comparison::describe_difference(const Item& item) const {
  const Fingerprint& expected = item.expected;
  const Fingerprint& found = item.found;
  const int64_t now_ms = edge_.wall_ms();
  const int64_t soon_ms = now_ms + options_.tolerance_ms;
  const auto differs = [](std::string_view what, const auto& source, const auto& target) {
    return fmt::format("{} differs: {} in the source, {} in the target", what, source, target);
  };
  if (found.type.empty()) return expected.is_gone_at(soon_ms) ? "" : "missing in the target";
  if (expected.is_gone_at(now_ms)) {
    return options_.allows_extra || found.is_gone_at(soon_ms) ? "" : "only in the target";
  }
  if (expected.type != found.type) return differs("the type", expected.type, found.type);
  if (!expected.is_supported) return "can't be compared: " + expected.type;
  const uint64_t expected_length = expected.size + expected.timed_fields;
  const uint64_t found_length = found.size + found.timed_fields;
  if (expected.size != found.size) {
    return expected_length == found_length ? "the field TTLs differ"
                                           : differs("the length", expected_length, found_length);
  }
  if (expected.ordered != found.ordered || expected.unordered != found.unordered) {
    return fmt::format("the value differs ({})", expected.type);
  }
  if (is_same_time(expected.expire_at_ms, found.expire_at_ms)) return "";
  const auto ttl = [now_ms](const Fingerprint& key) {
    return key.expire_at_ms < 0 ? "none" : fmt::format("{} ms", key.expire_at_ms - now_ms);
  };
  return differs("the TTL", ttl(expected), ttl(found));
}

// A fingerprint can't allow for a tolerance, so these fields are compared one by one.
Status Comparison::compare_timed_fields(Item& item) {
  const std::string& name = item.key.name;
  uint64_t present = 0;
  const auto look_up = [&](const ValuePart& part) {
    return target_.site().with_key(
        name, [&](Client& node) { return compare_timed_part(node, item, *part.value, present); });
  };
  const auto count_in_pages = [&name](ServerKeys& server, uint64_t& count,
                                      const PartVisitor& visit) {
    return server.site().with_key(name, [&](Client& node) {
      count = 0;
      return read_value_pages(node, name, store::Type::hash, visit);
    });
  };
  Status done = ok();
  if (item.expected.timed_fields > 0) {
    done = source_ != nullptr ? count_in_pages(*source_, present, look_up)
                              : item.key.for_each_part(look_up);
  }
  if (!done || !item.difference.empty()) return done;
  uint64_t lasting = 0;
  done = count_in_pages(target_, lasting, [&](const ValuePart& part) {
    const int64_t soon_ms = edge_.wall_ms() + options_.tolerance_ms;
    for (const int64_t time_ms : part.value->times) lasting += time_ms > soon_ms ? 1 : 0;
    return ok();
  });
  if (lasting > present) item.difference = "some fields are only in the target";
  return done;
}

// Counts in `present` the matching fields that outlast the tolerance in the target.
Status Comparison::compare_timed_part(Client& target, Item& item, const rdb::Value& part,
                                      uint64_t& present) {
  if (!item.difference.empty()) return ok();
  const std::string& name = item.key.name;
  std::vector<size_t> timed;
  for (size_t i = 0; i < part.times.size(); ++i) {
    if (part.times[i] != store::kNoExpiry) timed.push_back(i);
  }
  const auto replies = target.pipeline(2 * timed.size(), [&](Connection& out) {
    for (const size_t i : timed) {
      out.send({"HGET", name, part.elements[2 * i]});
      out.send({"HPEXPIRETIME", name, "FIELDS", "1", part.elements[2 * i]});
    }
  });
  if (!replies) return replies.error();
  const int64_t soon_ms = edge_.wall_ms() + options_.tolerance_ms;
  for (size_t at = 0; at < timed.size() && item.difference.empty(); ++at) {
    const size_t i = timed[at];
    const resp::Value& value = (*replies)[2 * at];
    const resp::Value& times = (*replies)[2 * at + 1];
    for (const resp::Value* reply : {&value, &times}) {
      const bool is_denied =
          reply->kind == resp::Value::Kind::error && reply->text.starts_with("NOPERM");
      if (is_denied) return check_read_reply(reply->text);
    }
    const int64_t found_ms = times.items.empty() ? store::kNoExpiry : times.items[0].integer;
    std::string_view problem;
    if (value.kind != resp::Value::Kind::bulk || found_ms < store::kNoExpiry) {
      if (part.times[i] > soon_ms) problem = "is missing in the target";
    } else if (value.text != part.elements[2 * i + 1]) {
      problem = "has another value";
    } else if (!is_same_time(part.times[i], found_ms)) {
      problem = "has another TTL";
    } else if (found_ms > soon_ms) {
      ++present;
    }
    if (problem.empty()) continue;
    item.difference = fmt::format("the field {} {}", quote_key(part.elements[2 * i]), problem);
  }
  return ok();
}

}  // namespace quoris::tools
