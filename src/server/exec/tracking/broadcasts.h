// Broadcasts: prefixes that connections want to hear of (CLIENT TRACKING BCAST), and the keys with
// them that have changed in this turn.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "cluster/member/contract/executor.h"

namespace quoris::server {

class Broadcasts {
 public:
  // Each key with the client that changed it last.
  using Keys = std::map<std::string, member::Requester, std::less<>>;
  using Listeners = std::set<SessionId>;

  void add(std::string_view prefix, SessionId listener);
  // REQUIRES: it was added.
  void remove(std::string_view prefix, SessionId listener);

  // Number of prefixes.
  [[nodiscard]] size_t size() const { return prefixes_.size(); }

  // A key has changed. True: somebody wants to hear of it.
  bool note(std::string_view key, const member::Requester& by);

  // Calls `visit(keys, listeners)` for each prefix with keys that have changed, in order, and
  // forgets them.
  template <class Visit>
  void take(const Visit& visit) {
    if (!has_keys_) return;
    has_keys_ = false;
    for (auto& [text, prefix] : prefixes_) {
      if (prefix.changed.empty()) continue;
      visit(prefix.changed, prefix.listeners);
      prefix.changed.clear();
    }
  }

 private:
  struct Prefix {
    Listeners listeners;
    Keys changed;
  };

  std::map<std::string, Prefix, std::less<>> prefixes_;
  std::map<size_t, size_t> lengths_;  // of prefixes: how many have it
  bool has_keys_ = false;
};

}  // namespace quoris::server
