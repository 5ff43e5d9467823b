// LoadingFlag: the entry of the cluster map that says that a full sync is replacing the data.
//
// The holder commits the flag before the flush, and removes it when every partition is complete.
// REPLICAOF NO ONE commits only without the flag, and the flag only while the link is current.
// So the map's log decides which of the two comes first.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/runtime/source_setting.h"

namespace quoris::server {

class Runtime;

using topology::kSourceLoadingSetting;

[[nodiscard]] bool is_loading_from_source(const topology::ClusterMap& map);

// Returns a change of `name` that is refused unless the flag is still as in `map`.
[[nodiscard]] topology::GuardedSetting while_loading_unchanged(const topology::ClusterMap& map,
                                                               std::string name,
                                                               std::optional<std::string> value);

// The holder's side. REQUIRES, for all calls: this node holds a fenced link.
class LoadingFlag {
 public:
  explicit LoadingFlag(Runtime& runtime) : runtime_(runtime) {}

  // Proposes the change, unless the map agrees or a proposal is pending. The caller repeats this.
  void request(bool is_loading);

  // Returns true if the flush may begin.
  [[nodiscard]] bool is_committed() const;

 private:
  [[nodiscard]] std::string own_value() const;

  Runtime& runtime_;
  uint64_t removals_ = 0;  // part of the value, so that a delayed removal spares a later flag
  bool is_proposing_ = false;
};

}  // namespace quoris::server
