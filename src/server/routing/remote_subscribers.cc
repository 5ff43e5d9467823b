#include "server/routing/remote_subscribers.h"

#include "base/field_codec.h"
#include "base/text.h"

namespace quoris::server {
namespace {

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
  note_change({.key = subscription_key(kind, name),
               .value = count == 0 ? std::string() : encode_fields(count)});
}

void RemoteSubscribers::list(std::string_view begin, const Visit& visit) const {
  using Kind = PubSub::Kind;
  for (const Kind kind : {Kind::channel, Kind::pattern, Kind::shard_channel}) {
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
}

void RemoteSubscribers::apply(NodeNumber owner, const Entry& entry) {
  if (const auto count = decode_fields<uint64_t>(entry.value)) {
    nodes_[owner][entry.key] = *count;
  } else {
    nodes_[owner].erase(entry.key);
  }
}

void RemoteSubscribers::erase(NodeNumber owner, std::string_view begin, std::string_view end) {
  const auto node = nodes_.find(owner);
  if (node == nodes_.end() || (!end.empty() && end < begin)) return;
  Counts& counts = node->second;
  counts.erase(counts.lower_bound(begin), end.empty() ? counts.end() : counts.lower_bound(end));
  if (counts.empty()) nodes_.erase(node);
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

void RemoteSubscribers::add_names(PubSub::Kind kind, std::set<std::string_view>& names) const {
  for_each(kind, [&names](std::string_view name, uint64_t /*count*/) { names.insert(name); });
}

}  // namespace quoris::server
