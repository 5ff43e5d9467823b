#include "types/stream/value/stream_group.h"

#include <iterator>

#include "store/keyspace/size_class.h"

namespace quoris::store {

namespace {

// What a node of the library's trees has beside its value.
constexpr size_t kTreeNode = 32;

constexpr size_t kPendingBytes = size_class(kTreeNode + sizeof(StreamGroup::Pending::value_type)) +
                                 size_class(kTreeNode + sizeof(StreamId));

constexpr size_t kClaimOrderBytes = size_class(kTreeNode + sizeof(StreamClaimOrder));
constexpr size_t kEmptyIndexBytes = size_class(sizeof(std::set<StreamClaimOrder>));

size_t consumer_bytes(std::string_view name) {
  const size_t text = name.size() < sizeof(std::string) / 2 ? 0 : size_class(name.size() + 1);
  return size_class(kTreeNode + sizeof(StreamGroup::Consumers::value_type)) + text;
}

StreamClaimOrder claim_order_of(StreamId id, const StreamPending& pending) {
  return {.is_owned = !pending.is_released(), .delivered_ms = pending.delivered_ms, .id = id};
}

}  // namespace

StreamGroup::~StreamGroup() {
  memory_ -= pending_.size() * kPendingBytes + index_bytes_;
  for (const auto& [name, consumer] : consumers_) memory_ -= consumer_bytes(name);
}

const StreamConsumer* StreamGroup::find(std::string_view consumer) const {
  const auto found = consumers_.find(consumer);
  return found == consumers_.end() ? nullptr : &found->second;
}

StreamConsumer& StreamGroup::see(std::string_view consumer, int64_t now_ms) {
  auto found = consumers_.find(consumer);
  if (found == consumers_.end()) {
    found = consumers_.emplace(std::string(consumer), StreamConsumer()).first;
    found->second.name = found->first;
    memory_ += consumer_bytes(consumer);
  }
  found->second.seen_ms = now_ms;
  found->second.active_ms = now_ms;
  found->second.polled_ms = 0;
  if (claim_order_ != nullptr) count_index();
  return found->second;
}

void StreamGroup::remove(std::string_view consumer) {
  const auto found = consumers_.find(consumer);
  if (found == consumers_.end()) return;
  for (const StreamId id : found->second.pending) {
    const auto place = pending_.find(id);
    unindex(id, place->second);
    pending_.erase(place);
  }
  memory_ -= found->second.pending.size() * kPendingBytes + consumer_bytes(found->first);
  consumers_.erase(found);
}

void StreamGroup::deliver(StreamId id, StreamConsumer& consumer, int64_t now_ms,
                          uint64_t deliveries) {
  const bool is_newest = pending_.empty() || std::prev(pending_.end())->first < id;
  const auto place = is_newest ? pending_.end() : pending_.lower_bound(id);
  if (place == pending_.end() || place->first != id) {
    const auto added = pending_.emplace_hint(
        place, id,
        StreamPending{.consumer = &consumer, .delivered_ms = now_ms, .deliveries = deliveries});
    consumer.pending.insert(consumer.pending.end(), id);  // mostly the newest
    memory_ += kPendingBytes;
    index(id, added->second);
    return;
  }
  StreamPending& pending = place->second;
  unindex(id, pending);
  if (pending.consumer != &consumer) {
    pending.consumer->pending.erase(id);
    consumer.pending.insert(id);
  }
  pending = {.consumer = &consumer, .delivered_ms = now_ms, .deliveries = deliveries};
  index(id, pending);
}

void StreamGroup::settle(StreamId id) {
  const auto found = pending_.find(id);
  if (found == pending_.end()) return;
  unindex(id, found->second);
  found->second.consumer->pending.erase(id);
  pending_.erase(found);
  memory_ -= kPendingBytes;
}

const std::set<StreamClaimOrder>& StreamGroup::claim_order(Breath& breath) const {
  if (claim_order_ != nullptr) return *claim_order_;
  claim_order_ = std::make_unique<std::set<StreamClaimOrder>>();
  for (const auto& [id, pending] : pending_) {
    breath.work();
    claim_order_->insert(claim_order_->end(), claim_order_of(id, pending));
  }
  return *claim_order_;
}

int64_t StreamGroup::last_release_rank(Breath& breath) const {
  const std::set<StreamClaimOrder>& order = claim_order(breath);
  const auto first_owned =
      order.lower_bound({.is_owned = true, .delivered_ms = std::numeric_limits<int64_t>::min()});
  return first_owned == order.begin() ? 0 : std::prev(first_owned)->delivered_ms;
}

size_t StreamGroup::growth_by_consumer(std::string_view consumer) const {
  return find(consumer) == nullptr ? consumer_bytes(consumer) : 0;
}

size_t StreamGroup::growth_by_pending() const {
  return kPendingBytes + (claim_order_ != nullptr ? kClaimOrderBytes : 0);
}

size_t StreamGroup::growth_by_claim_order() const {
  return claim_order_ == nullptr ? pending_.size() * kClaimOrderBytes : 0;
}

void StreamGroup::index(StreamId id, const StreamPending& pending) {
  if (claim_order_ == nullptr) return;
  claim_order_->insert(claim_order_->end(), claim_order_of(id, pending));  // mostly the newest
  count_index();
}

void StreamGroup::unindex(StreamId id, const StreamPending& pending) {
  if (claim_order_ == nullptr) return;
  claim_order_->erase(claim_order_of(id, pending));
  count_index();
}

void StreamGroup::count_index() {
  memory_ -= index_bytes_;
  index_bytes_ = kEmptyIndexBytes + claim_order_->size() * kClaimOrderBytes;
  memory_ += index_bytes_;
}

void StreamGroup::copy_to(StreamGroup& other, Breath& breath) const {
  other.last_id = last_id;
  other.entries_read = entries_read;
  for (const auto& [name, consumer] : consumers_) {
    StreamConsumer& copy = other.see(name, consumer.seen_ms);
    copy.active_ms = consumer.active_ms;
  }
  // In the order of their IDs, the entries are appended to all trees without a search.
  StreamConsumer* owner = nullptr;
  for (const auto& [id, pending] : pending_) {
    breath.work();
    if (owner == nullptr || owner->name != pending.consumer->name) {
      owner = &other.consumers_.find(pending.consumer->name)->second;
    }
    other.deliver(id, *owner, pending.delivered_ms, pending.deliveries);
  }
}

size_t StreamGroup::free_some(size_t count_max) {
  size_t freed = 0;
  while (freed < count_max && !pending_.empty()) {
    settle(pending_.begin()->first);
    ++freed;
  }
  return freed;
}

}  // namespace quoris::store
