#include "store/spool/merge.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted.h"

namespace quoris::store {

SpoolRun::SpoolRun(std::string_view chunk)
    : SpoolRun(1, [chunk](size_t /*index*/) { return chunk; }) {}

SpoolRun::SpoolRun(size_t chunks, std::function<std::string_view(size_t)> chunk_at)
    : chunks_(chunks), chunk_at_(std::move(chunk_at)) {
  pop();
}

void SpoolRun::pop() {
  if (reader_.at_end()) {
    is_at_end_ = next_chunk_ == chunks_;
    if (is_at_end_) return;
    reader_ = FieldReader(chunk_at_(next_chunk_++));
  }
  const Version previous = front_.stamp;
  is_at_end_ = is_damaged_ = !reader_.get(front_) || front_.stamp <= previous;
}

Version SpoolRun::skip_through(Version stamp) {
  Version last = kNoVersion;
  for (; !empty() && front_.stamp <= stamp; pop()) last = front_.stamp;
  return last;
}

Version merge_runs(std::span<SpoolRun> runs, Version until, size_t bytes_max,
                   const std::function<void(const SpoolEntry&)>& take) {
  std::vector<std::pair<Version, size_t>> heap;
  const auto offer = [&](size_t index) {
    const SpoolRun& run = runs[index];
    if (run.empty()) return;
    if (run.front().stamp > until && !QUORIS_PLANTED("spools: a round has no watermark")) return;
    heap.emplace_back(run.front().stamp, index);
    std::ranges::push_heap(heap, std::greater());
  };
  for (size_t i = 0; i < runs.size(); ++i) offer(i);
  for (size_t bytes = 0; !heap.empty();) {
    std::ranges::pop_heap(heap, std::greater());
    const size_t index = heap.back().second;
    heap.pop_back();
    const SpoolEntry& entry = runs[index].front();
    if (bytes > 0 && bytes + entry.text.size() > bytes_max) return Version{raw(entry.stamp) - 1};
    bytes += entry.text.size();
    take(entry);
    runs[index].pop();
    offer(index);
  }
  return until;
}

}  // namespace quoris::store
