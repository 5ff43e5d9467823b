#include "server/exec/tracking/broadcasts.h"

#include "base/assert.h"

namespace quoris::server {

void Broadcasts::add(std::string_view prefix, SessionId listener) {
  const auto [place, is_new] = prefixes_.try_emplace(std::string(prefix));
  if (is_new) ++lengths_[prefix.size()];
  place->second.listeners.insert(listener);
}

void Broadcasts::remove(std::string_view prefix, SessionId listener) {
  const auto found = prefixes_.find(prefix);
  QUORIS_ASSERT(found != prefixes_.end());
  found->second.listeners.erase(listener);
  if (!found->second.listeners.empty()) return;
  prefixes_.erase(found);
  const auto length = lengths_.find(prefix.size());
  if (--length->second == 0) lengths_.erase(length);
}

bool Broadcasts::note(std::string_view key, const member::Requester& by) {
  bool is_heard = false;
  for (const auto& [length, count] : lengths_) {
    if (length > key.size()) break;
    const auto found = prefixes_.find(key.substr(0, length));
    if (found == prefixes_.end()) continue;
    found->second.changed.insert_or_assign(std::string(key), by);
    is_heard = true;
  }
  has_keys_ = has_keys_ || is_heard;
  return is_heard;
}

}  // namespace quoris::server
