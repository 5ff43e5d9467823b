#include "access/denial_log.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace quoris::access {

namespace {

constexpr int64_t kTogetherMs = 60'000;
// Of many different refusals only the newest are compared.
constexpr size_t kLookedAt = 10;

bool is_same(const DenialEntry& a, const DenialEntry& b) {
  return a.reason == b.reason && a.context == b.context && a.object == b.object &&
         a.user == b.user && std::abs(a.changed_ms - b.changed_ms) <= kTogetherMs;
}

size_t bytes_of(const DenialEntry& entry) {
  return sizeof(DenialEntry) + entry.object.size() + entry.user.size() + entry.client.size();
}

}  // namespace

void DenialLog::note(DenialEntry entry, size_t max) {
  for (std::string* const text : {&entry.object, &entry.user, &entry.client}) {
    if (text->size() > kTextMax) *text = text->substr(0, kTextMax);
  }
  const auto end =
      entries_.begin() + static_cast<std::ptrdiff_t>(std::min(entries_.size(), kLookedAt));
  const auto known = std::find_if(entries_.begin(), end,
                                  [&](const DenialEntry& each) { return is_same(each, entry); });
  entry.id = known != end ? known->id : next_id_++;
  entry.created_ms = known != end ? known->created_ms : entry.changed_ms;
  if (known != end) {
    entry.count += known->count;
    bytes_ -= bytes_of(*known);
    entries_.erase(known);
  }
  bytes_ += bytes_of(entry);
  entries_.push_front(std::move(entry));
  while (entries_.size() > max || bytes_ > kBytesMax) {
    bytes_ -= bytes_of(entries_.back());
    entries_.pop_back();
  }
}

}  // namespace quoris::access
