#include "types/stream/commands/group_memory.h"

#include <algorithm>

namespace quoris::command {
namespace {

// A consumer that has fewer pending entries counts as draining its stream.
constexpr uint64_t kDrainingPendingMax = 100;

uint64_t draining_entries_left(const store::StreamGroup& group, std::string_view consumer) {
  const store::StreamConsumer* const known = group.find(consumer);
  return net_growth(kDrainingPendingMax, known == nullptr ? 0 : known->pending.size());
}

}  // namespace

Growth growth_of_delivery(const store::StreamGroup& group, std::string_view consumer) {
  return draining_entries_left(group, consumer) > 0 ? Growth::consumer : Growth::ordinary;
}

uint64_t deliverable_entries(DataContext& context, const store::StreamGroup& group,
                             std::string_view consumer, uint64_t count, uint64_t planned_bytes) {
  const uint64_t each = group.growth_by_pending();
  const auto granted = [&](uint64_t entries, Growth kind) {
    const uint64_t bytes = context.granted_growth(planned_bytes + entries * each, kind);
    return net_growth(bytes, planned_bytes) / each;
  };
  const uint64_t ordinary = granted(count, Growth::ordinary);
  if (ordinary == count) [[likely]]
    return std::max<uint64_t>(count, 1);
  const uint64_t draining = std::min(count, draining_entries_left(group, consumer));
  return std::max<uint64_t>({ordinary, granted(draining, Growth::consumer), 1});
}

uint64_t growth_by_force(const store::StreamValue& stream, const store::StreamGroup& group,
                         std::span<const store::StreamId> ids) {
  const auto created = std::ranges::count_if(ids, [&](store::StreamId id) {
    return !group.pending().contains(id) && stream.contains(id);
  });
  return static_cast<uint64_t>(created) * group.growth_by_pending();
}

}  // namespace quoris::command
