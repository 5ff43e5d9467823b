#include "sites/replicaof/repeats.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <utility>

#include "base/text.h"
#include "resp/request_reader.h"
#include "server/exec/link_gate.h"

namespace quoris::server {

namespace {

// Commands that say how something is afterwards, with spaces around each.
constexpr std::string_view kRepeatable =
    " del exec expireat flushall flushdb function|load getdel hdel hgetdel hmset hpersist "
    "hpexpireat hset hsetnx lset mset multi persist pexpireat pfadd publish restore sadd select "
    "set setbit setnx setrange spublish srem unlink zrem zremrangebylex zremrangebyscore ";

bool is_repeatable(const command::Command& command, std::span<const std::string_view> words) {
  if (command.full_name == "zadd") {
    return std::ranges::none_of(
        words, [](std::string_view word) { return equals_ignoring_case(word, "INCR"); });
  }
  return kRepeatable.find(fmt::format(" {} ", command.full_name)) != std::string_view::npos;
}

// What the commands of a parcel are about.
struct Reach {
  bool is_repeatable = true;
  bool has_all_keys = false;        // FLUSHALL and its like
  std::vector<std::string> keys{};  // with their databases
};

Reach reach_of(const command::CommandTable& table, const Parcel& parcel) {
  Reach reach;
  resp::RequestReader reader;
  parcel.parse(reader);
  for (const resp::RequestReader::Command& each : reader.commands()) {
    const std::span<const std::string_view> words = reader.arguments(each);
    const command::Command* const command = table.find_original_request(words);
    const auto keys = command == nullptr ? std::nullopt : command::find_keys(*command, words);
    if (!keys) {
      reach.is_repeatable = false;
      reach.has_all_keys = true;
      continue;
    }
    reach.is_repeatable = reach.is_repeatable && is_repeatable(*command, words);
    reach.has_all_keys = reach.has_all_keys || (keys->empty() && command->has(command::write));
    for (const command::FoundKey& key : *keys) {
      reach.keys.push_back(fmt::format("{}:{}", raw(parcel.db), words[key.position]));
    }
  }
  return reach;
}

}  // namespace

bool keep_repeats(const command::CommandTable& table, std::deque<Parcel>& parcels,
                  bool is_deduplicated) {
  std::deque<Parcel> again;
  std::set<std::string> stale;  // keys that lack a change
  bool are_all_stale = false;
  for (Parcel& parcel : parcels) {
    const Reach reach = reach_of(table, parcel);
    const bool has_failed = is_worth_another_try(parcel.error);
    // Of several commands that are no transaction some may have been done.
    const bool is_one = parcel.commands == 1 || parcel.bytes.starts_with(kMultiRequest);
    const bool is_uncertain = !is_one || parcel.error.starts_with("UNCERTAIN");
    const bool is_behind = are_all_stale || (reach.has_all_keys && !stale.empty()) ||
                           std::ranges::any_of(reach.keys, [&](const std::string& key) {
                             return stale.contains(key);
                           });
    // A primary accepts a request only after its predecessors. Functions bypass that check.
    const bool is_in_order = !is_behind || (is_deduplicated && !reach.has_all_keys);
    if (!has_failed && is_in_order) {
      // The place in the source's stream is that of the last one.
      if (!again.empty()) again.back().end_offset = parcel.end_offset;
      continue;
    }
    if ((!has_failed || is_uncertain) && !reach.is_repeatable && !is_deduplicated) return false;
    stale.insert(reach.keys.begin(), reach.keys.end());
    are_all_stale = are_all_stale || reach.has_all_keys;
    again.push_back(std::move(parcel));
  }
  parcels = std::move(again);
  return true;
}

}  // namespace quoris::server
