// CarriedUsers: gives a standby the users of its source.
//
// The standby keeps its default user's rules, the user of its link, and the users that only it has.
// It records the names that came from the source, so that it also learns of a deletion that it has
// missed. A deletion at either site holds against a site that has not seen it. The default user's
// passwords follow the source's if both sites had the same. The link waits for each change, so a
// deleted user reads no later write.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/user_edits.h"
#include "config/deleted_users.h"
#include "resp/link_frames.h"

namespace quoris::server {

class StoredUsers;
struct NodeView;

struct CarriedEdit {
  access::UserEdit edit{};
  std::string carried{};  // the new record, as tags
  size_t left_out = 0;    // the source's users that are invalid here, or exceed a cluster's limits
  UserDeletions deletions{};      // to be merged with the standby's
  std::string shared_password{};  // the new record
  std::string difference{};       // describes the logins that still differ afterwards
};

// What a standby has before the change.
struct StandbyUsers {
  std::span<const std::string> lines{};
  std::string_view carried{};
  std::string_view link_user{};
  bool is_cluster = false;
  std::string_view default_line{};
  resp::Revocations revocations{};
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
  [[nodiscard]] bool is_applying() const { return is_changing_map_ || (is_due_ && !has_failed_); }

  // Repeats a failed attempt, and compares the sites again if the users here have changed.
  void tick();

 private:
  void apply();
  [[nodiscard]] CarriedEdit compare(const resp::SourceUsers& source);
  [[nodiscard]] std::vector<std::string> own_lines() const;
  void apply_here(const CarriedEdit& change);
  void apply_to_map(const CarriedEdit& change);
  void on_map_changed(const std::string& error);

  NodeView& node_;
  StoredUsers* stored_;
  std::optional<resp::SourceUsers> source_;  // as last taken
  bool is_due_ = false;                      // they have yet to be applied
  uint64_t generation_ = 0;                  // of the link that they came by
  uint64_t compared_ = 0;                    // Rights::version() at the last comparison
  std::shared_ptr<void> map_change_;         // start_map_change() returns it
  bool is_changing_map_ = false;
  bool has_failed_ = false;
};

}  // namespace quoris::server
