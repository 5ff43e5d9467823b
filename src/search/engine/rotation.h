// Rotation: the indexes that have work of one kind, which take turns. Idle indexes cost no time.
#pragma once

#include <cstdint>
#include <map>

namespace quoris::search {

class LiveIndex;

class Rotation {
 public:
  void set(uint64_t serial, LiveIndex& index, bool is_member) {
    if (is_member) {
      members_.try_emplace(serial, &index);
    } else {
      members_.erase(serial);
    }
  }

  [[nodiscard]] bool empty() const { return members_.empty(); }

  [[nodiscard]] const std::map<uint64_t, LiveIndex*>& members() const { return members_; }

  // REQUIRES: !empty().
  [[nodiscard]] LiveIndex& next() {
    auto found = members_.upper_bound(last_);
    if (found == members_.end()) found = members_.begin();
    last_ = found->first;
    return *found->second;
  }

 private:
  std::map<uint64_t, LiveIndex*> members_;  // by serial
  uint64_t last_ = 0;
};

}  // namespace quoris::search
