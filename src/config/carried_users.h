// CarriedUsers: gives a standby the users of its source.
//
// The standby keeps its default user, the user of its link, and the users that only it has. It
// records the names that came from the source, so that it also learns of a deletion that it has
// missed. The link waits for each change, so a deleted user reads no later write.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "access/user_edits.h"
#include "resp/link_frames.h"

namespace quoris::server {

class StoredUsers;
struct NodeView;

struct CarriedEdit {
  access::UserEdit edit{};
  std::string carried{};  // the new record, as tags
  size_t left_out = 0;    // the source's users that are invalid here, or exceed a cluster's limits
};

// What a standby has before the change.
struct StandbyUsers {
  std::span<const std::string> lines{};
  std::string_view carried{};
  std::string_view link_user{};
  bool is_cluster = false;
};

[[nodiscard]] CarriedEdit edit_for_source(const StandbyUsers& standby,
                                          const resp::SourceUsers& source);

class CarriedUsers {
 public:
  // Both must outlive this object. `stored` is null in a cluster.
  CarriedUsers(NodeView& node, StoredUsers* stored) : node_(node), stored_(stored) {}

  // REQUIRES: no turn runs.
  void take(resp::SourceUsers users);

  // True until the last users that were taken are in force on all nodes, or an attempt has failed.
  [[nodiscard]] bool is_applying() const { return is_changing_map_ || (wanted_ && !has_failed_); }

  // Repeats a failed attempt.
  void tick();

 private:
  void apply();
  void apply_here(const CarriedEdit& change);
  void apply_to_map(const CarriedEdit& change);
  void on_map_changed(const std::string& error, resp::SourceUsers users);

  NodeView& node_;
  StoredUsers* stored_;
  std::optional<resp::SourceUsers> wanted_;
  uint64_t generation_ = 0;           // of the link that they came by
  std::shared_ptr<void> map_change_;  // start_map_change() returns it
  bool is_changing_map_ = false;
  bool has_failed_ = false;
  bool has_told_of_names_ = false;
};

}  // namespace quoris::server
