#include "cluster/data/lanes.h"

#include <iterator>
#include <type_traits>
#include <utility>

namespace quoris::data {

static_assert(std::is_nothrow_move_constructible_v<std::list<OpenRequest>>);

OpenRequest& Lanes::add(member::Command&& command, member::Ended&& ended) {
  const size_t partition = raw(command.partition);
  if (partition >= by_partition_.size()) by_partition_.resize(partition + 1);
  Lane& lane = lanes_[{.partition = command.partition, .connection = command.connection}];
  std::list<OpenRequest>& requests = by_partition_[partition];
  OpenRequest& request = requests.emplace_back();
  request.id = ++last_id_;
  request.command = std::move(command);
  request.ended = std::move(ended);
  request.lane = &lane;
  request.previous = std::exchange(lane.last, &request);
  (request.previous != nullptr ? request.previous->next : lane.first) = &request;
  ++lane.unsent;
  by_id_.emplace(request.id, std::prev(requests.end()));
  return request;
}

Lane* Lanes::remove(OpenRequest& request) {
  const Key key{.partition = request.command.partition, .connection = request.command.connection};
  Lane* const lane = request.lane;
  (request.previous != nullptr ? request.previous->next : lane->first) = request.next;
  (request.next != nullptr ? request.next->previous : lane->last) = request.previous;
  if (!request.is_sent) --lane->unsent;
  const auto found = by_id_.find(request.id);
  by_partition_[raw(key.partition)].erase(found->second);
  by_id_.erase(found);
  if (lane->first != nullptr) return lane;
  lanes_.erase(key);
  return nullptr;
}

OpenRequest* Lanes::find(uint64_t id) {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &*found->second;
}

const Lane* Lanes::find(PartitionIndex partition, uint64_t connection) const {
  if (raw(partition) >= by_partition_.size() || by_partition_[raw(partition)].empty()) {
    return nullptr;
  }
  const auto found = lanes_.find({.partition = partition, .connection = connection});
  return found == lanes_.end() ? nullptr : &found->second;
}

}  // namespace quoris::data
