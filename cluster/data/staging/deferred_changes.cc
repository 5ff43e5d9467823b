#include "cluster/data/staging/deferred_changes.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/field_codec.h"

namespace quoris::data {

namespace {

// Beyond this many bytes, changes are dropped and requested again.
constexpr uint64_t kDeferredChangeBytesMax = uint64_t{4} << 30;

// Chunks grow with the queue. Hundreds of short queues need small buffers, and a long one needs a
// small index.
constexpr uint64_t kChangeChunkBytesMin = uint64_t{1} << 10;
constexpr uint64_t kChangeChunkBytesMax = uint64_t{64} << 10;
constexpr uint64_t kChangeChunksMin = 64;

struct DeferredChange : Change {
  static constexpr FieldList<&Change::where, &Change::count, &Change::results,
                             &Change::batch_results, &Change::batch>
      kFields{};
};

}  // namespace

void DeferredChanges::push(Change&& change) {
  if (bytes() > kDeferredChangeBytesMax) has_gap_ = true;
  if (has_gap_) return;
  if (change.batch.size() > kChangeChunkBytesMax)
    last_.reserve(change.batch.size() + 2 * kChangeChunkBytesMax);
  const size_t before = last_.size();
  append_fields(last_, DeferredChange{std::move(change)});
  memory_ += last_.size() - before;
  const uint64_t chunk_bytes =
      std::clamp(bytes() / kChangeChunksMin, kChangeChunkBytesMin, kChangeChunkBytesMax);
  if (last_.size() < std::min<uint64_t>(chunk_bytes, area_.limit())) return;
  memory_ -= last_.size();
  if (const Status pushed = chunks_.push(std::exchange(last_, {})); !pushed) {
    area_.note_failure(index_, pushed.error());
    has_gap_ = true;
  }
}

bool DeferredChanges::load_chunk() {
  const Result<std::string> chunk =
      chunks_.size() > 0 ? chunks_.pop() : Result<std::string>(std::exchange(last_, {}));
  if (!chunk) {
    area_.note_failure(index_, chunk.error());
    return false;
  }
  memory_.set(chunk->size() + last_.size());
  for (FieldReader reader(*chunk); !reader.at_end();) {
    DeferredChange change;
    const bool is_decoded = reader.get(change);
    QUORIS_ASSERT(is_decoded);
    first_.push_back(std::move(change));
  }
  return !first_.empty();
}

std::optional<Change> DeferredChanges::pop() {
  if (first_.empty() && !load_chunk()) return std::nullopt;
  Change change = std::move(first_.front());
  first_.pop_front();
  if (first_.empty()) memory_.set(last_.size());
  return change;
}

}  // namespace quoris::data
