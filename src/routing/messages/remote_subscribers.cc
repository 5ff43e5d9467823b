#include "routing/messages/remote_subscribers.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/text.h"

namespace quoris::server {
namespace {

// Sorts behind the keys of all kinds.
constexpr std::string_view kLongNamesKey = "long";

bool is_too_long_to_share(std::string_view name) {
  return name.size() >= SharedTable::kKeyBytesMax;
}

bool has_unshared_name(const PubSub& local) {
  return std::ranges::any_of(PubSub::kKinds, [&local](PubSub::Kind kind) {
    return std::ranges::any_of(local.channels(kind),
                               [](const auto& one) { return is_too_long_to_share(one.first); });
  });
}

std::string subscription_key(PubSub::Kind kind, std::string_view name) {
  return std::string(1, static_cast<char>(kind)).append(name);
}

}  // namespace

RemoteSubscribers::RemoteSubscribers(Runtime& runtime, NodeQueries& queries, const PubSub& local)
    : SharedTable(runtime, queries, member::Notification::Kind::subscriptions,
                  member::Notification::Kind::subscriptions_sync),
      local_(local) {}

// --- the table ----------------------------------------------------------------------------------

void RemoteSubscribers::note_local_change(PubSub::Kind kind, std::string_view name) {
  const uint64_t count = local_.subscribers(kind, name);
  if (is_too_long_to_share(name)) {
    const bool has_long_name = count > 0 || has_unshared_name(local_);
    return note_change({.key = std::string(kLongNamesKey),
                        .value = has_long_name ? encode_fields(uint64_t{1}) : std::string()});
  }
  std::string key = subscription_key(kind, name);
  classify_pattern(key);
  note_change({.key = std::move(key), .value = count == 0 ? std::string() : encode_fields(count)});
}

void RemoteSubscribers::list(std::string_view begin, const Visit& visit) const {
  for (const PubSub::Kind kind : PubSub::kKinds) {
    const std::string prefix = subscription_key(kind, {});
    const bool is_resumed = begin.starts_with(prefix);
    if (begin > prefix && !is_resumed) continue;
    const PubSub::Channels& channels = local_.channels(kind);
    auto channel = is_resumed ? channels.lower_bound(begin.substr(1)) : channels.begin();
    for (; channel != channels.end(); ++channel) {
      const uint64_t count = channel->second.size();
      if (!visit({.key = prefix + channel->first, .value = encode_fields(count)})) return;
    }
  }
  if (has_unshared_name(local_))
    visit({.key = std::string(kLongNamesKey), .value = encode_fields(uint64_t{1})});
}

void RemoteSubscribers::apply(NodeNumber owner, const Entry& entry) {
  if (const auto count = decode_fields<uint64_t>(entry.value)) {
    nodes_[owner][entry.key] = *count;
  } else {
    nodes_[owner].erase(entry.key);
    if (nodes_[owner].empty()) nodes_.erase(owner);
  }
  classify_pattern(entry.key);
}

void RemoteSubscribers::erase(NodeNumber owner, std::string_view begin, std::string_view end) {
  const auto node = nodes_.find(owner);
  if (node == nodes_.end() || (!end.empty() && end < begin)) return;
  Counts& counts = node->second;
  const auto last = end.empty() ? counts.end() : counts.lower_bound(end);
  for (auto next = counts.lower_bound(begin); next != last;) {
    classify_pattern(counts.extract(next++).key());
  }
  if (counts.empty()) nodes_.erase(node);
}

void RemoteSubscribers::classify_pattern(std::string_view key) {
  constexpr PubSub::Kind kPattern = PubSub::Kind::pattern;
  if (!key.starts_with(static_cast<char>(kPattern))) return;
  const std::string_view pattern = key.substr(1);
  if (local_.subscribers(kPattern, pattern) == 0 && subscribers(kPattern, pattern) > 0) {
    remote_only_patterns_.emplace(pattern);
  } else if (const auto found = remote_only_patterns_.find(pattern);
             found != remote_only_patterns_.end()) {
    remote_only_patterns_.erase(found);
  }
}

// --- counts -------------------------------------------------------------------------------------

template <class Use>
void RemoteSubscribers::for_each(PubSub::Kind kind, const Use& use) const {
  const std::string prefix = subscription_key(kind, {});
  for (const auto& [node, counts] : nodes_) {
    for (auto entry = counts.lower_bound(prefix);
         entry != counts.end() && entry->first.starts_with(prefix); ++entry) {
      use(std::string_view(entry->first).substr(1), entry->second);
    }
  }
}

uint64_t RemoteSubscribers::subscribers(PubSub::Kind kind, std::string_view name) const {
  const std::string key = subscription_key(kind, name);
  uint64_t total = 0;
  for (const auto& [node, counts] : nodes_) {
    if (const auto found = counts.find(key); found != counts.end()) total += found->second;
  }
  return total;
}

uint64_t RemoteSubscribers::receivers(PubSub::Kind kind, std::string_view channel) const {
  if (nodes_.empty()) return 0;
  uint64_t total = subscribers(kind, channel);
  if (kind == PubSub::Kind::shard_channel) return total;
  for_each(PubSub::Kind::pattern, [&](std::string_view pattern, uint64_t count) {
    if (glob_match(pattern, channel)) total += count;
  });
  return total;
}

void RemoteSubscribers::add_names(PubSub::Kind kind, std::vector<std::string_view>& names) const {
  for_each(kind, [&names](std::string_view name, uint64_t /*count*/) { names.push_back(name); });
}

bool RemoteSubscribers::matches(NodeNumber node, PubSub::Kind kind,
                                std::string_view channel) const {
  const auto found = nodes_.find(node);
  if (found == nodes_.end()) return false;
  const Counts& counts = found->second;
  if (counts.contains(subscription_key(kind, channel)) || counts.contains(kLongNamesKey))
    return true;
  return kind == PubSub::Kind::channel &&
         std::any_of(counts.lower_bound(subscription_key(PubSub::Kind::pattern, {})),
                     counts.lower_bound(subscription_key(PubSub::Kind::shard_channel, {})),
                     [channel](const auto& entry) {
                       return glob_match(std::string_view(entry.first).substr(1), channel);
                     });
}

size_t RemoteSubscribers::size() const {
  size_t total = 0;
  for (const auto& [node, counts] : nodes_) total += counts.size();
  return total;
}

}  // namespace quoris::server
