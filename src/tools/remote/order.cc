#include "tools/remote/order.h"

#include <algorithm>

#include "base/planted.h"
#include "base/units.h"

namespace quoris::tools::remote {

namespace {

bool names_state_of(const Index& later, const Index& earlier) {
  return !later.is_layout_1 && has_seen(later, earlier.writer, earlier.state_number);
}

bool follows_state_of(const Index& later, const Index& earlier) {
  if (QUORIS_PLANTED("remote: only clocks order the states")) return false;
  // A single backup is taken after its listing, and its offset is only a lower bound.
  if (later.is_single() && names_state_of(later, earlier)) return true;
  if (earlier.is_single() && names_state_of(earlier, later)) return false;
  if (!later.stream_id.empty() && later.stream_id == earlier.stream_id &&
      later.stream_offset != earlier.stream_offset) {
    return later.stream_offset > earlier.stream_offset;
  }
  return names_state_of(later, earlier);
}

}  // namespace

bool has_seen(const Index& later, std::string_view writer, int64_t number) {
  if (later.is_layout_1) return number < later.number;  // both are times
  return std::ranges::any_of(later.seen, [&](const std::string& name) {
    return writer_of(name) == writer && number_of(name) >= number;
  });
}

bool has_same_source(const Index& one, const Index& other) {
  return one.source.empty() || other.source.empty() ||
         std::ranges::find_first_of(one.source, other.source) != one.source.end();
}

IndexList heads_of(const IndexList& indexes) {
  IndexList heads = indexes;
  std::erase_if(heads, [&indexes](const Index* earlier) {
    return std::any_of(indexes.rbegin(), indexes.rend(), [earlier](const Index* later) {
      return later != earlier && follows_state_of(*later, *earlier);
    });
  });
  return heads.empty() ? indexes : heads;
}

const Index* newest_of(const IndexList& indexes, int64_t now_ms) {
  constexpr int64_t kSkewMaxMs = 10 * kMsPerMinute;
  const IndexList heads = heads_of(indexes);
  if (heads.size() <= 1) return heads.empty() ? nullptr : heads.front();
  const Index* const latest = std::ranges::max(heads, {}, &Index::end_ms);
  const auto is_comparable = [latest](const Index* it) { return has_same_source(*it, *latest); };
  const bool is_plausible = latest->end_ms() <= now_ms + kSkewMaxMs;
  return is_plausible && std::ranges::all_of(heads, is_comparable) ? latest : nullptr;
}

}  // namespace quoris::tools::remote
