// Changes of the cluster map: what Raft's entries carry, and what they do.
//
// A change is proposed by somebody who looked at some map, and applied later to a newer one, maybe
// in the term of another leader. So each says what it relies on (a member as of a version of the
// map, a partition in an epoch), and does nothing where that no longer holds. Refusing is as
// deterministic as doing: every node comes to the same map, and its proposer learns which it was.
//
// Epochs: a partition's entry changes by exactly one epoch per change, and never otherwise.
// Numbers: the lowest that is free (node_numbers.h).
// A change that this version can't decode (decode_change) must not be skipped by some and applied
// by others: whoever proposes a new kind makes sure that all members know it.
// Pure. Source: docs/internals/protocol.md, "Fence", and rebalancing.md, "Moves".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/fields.h"
#include "base/result.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

// --- members --------------------------------------------------------------------------------

// What a node says of itself when it wants in.
struct Newcomer {
  std::string identity;
  std::string name;
  Addresses addresses;
  std::string rack;
  uint8_t weight = 1;
  BootNumber boot{0};
  std::string program;

  static constexpr FieldList<&Newcomer::identity, &Newcomer::name, &Newcomer::addresses,
                             &Newcomer::rack, &Newcomer::weight, &Newcomer::boot,
                             &Newcomer::program>
      kFields{};
};

// The first change. The founder is number 1, up, and holds every partition.
struct FoundCluster {
  std::string name;
  std::string id;
  uint64_t hash_seed = 0;
  uint16_t partitions = 0;
  uint8_t replication_factor = 0;
  Newcomer founder;

  static constexpr FieldList<&FoundCluster::name, &FoundCluster::id, &FoundCluster::hash_seed,
                             &FoundCluster::partitions, &FoundCluster::replication_factor,
                             &FoundCluster::founder>
      kFields{};
};

// A known identity keeps its number (and name, rack, weight); when it has started anew, its boot,
// addresses and program are taken over, as by AnnounceBoot. Applied twice it answers the same.
// A name whose holder is down passes to the newcomer: the holder is called name#number from then
// on and departs; else the name is refused.
struct AddMember {
  Newcomer newcomer;

  static constexpr FieldList<&AddMember::newcomer> kFields{};
};

// A member as the proposer saw it: in this life, in a map of that version. Refused when it has
// changed since.
struct SeenMember {
  NodeNumber number{0};
  BootNumber boot{0};
  LogIndex version{0};

  static constexpr FieldList<&SeenMember::number, &SeenMember::boot, &SeenMember::version>
      kFields{};
};

// Changes a member's state to up (leaving, if it departs), down or stale. The incarnation never
// goes back.
struct ChangeState {
  SeenMember member;
  MemberState from{};
  MemberState to{};
  Incarnation incarnation{0};

  static constexpr FieldList<&ChangeState::member, &ChangeState::from, &ChangeState::to,
                             &ChangeState::incarnation>
      kFields{};
};

struct UpdateAddresses {
  SeenMember member;
  Addresses addresses;

  static constexpr FieldList<&UpdateAddresses::member, &UpdateAddresses::addresses> kFields{};
};

// A node has started: every partition whose primary it was begins a new epoch, in the new life.
// Applied twice it answers the same.
struct AnnounceBoot {
  NodeNumber number{0};
  BootNumber boot{0};
  std::string program;

  static constexpr FieldList<&AnnounceBoot::number, &AnnounceBoot::boot, &AnnounceBoot::program>
      kFields{};
};

// LEAVE, REMOVE and their end. A node that departs gets nothing any more; the planner moves away
// what it holds, down or not. False: it stays after all. See also departures.h.
struct SetDeparting {
  SeenMember member;
  bool departs = true;

  static constexpr FieldList<&SetDeparting::member, &SetDeparting::departs> kFields{};
};

// Removes a member that departs and holds nothing.
struct RemoveMember {
  SeenMember member;

  static constexpr FieldList<&RemoveMember::member> kFields{};
};

// Retires the numbers of all former members (node_numbers.h), if the pool is in this generation.
// REQUIRES of the proposer: Raft's configuration has no former member.
struct RetireNumbers {
  uint32_t generation = 0;

  static constexpr FieldList<&RetireNumbers::generation> kFields{};
};

// The member has forgotten the holders of the numbers that are retired in this generation, also on
// its disk.
struct ConfirmRetirement {
  NodeNumber number{0};
  uint32_t generation = 0;

  static constexpr FieldList<&ConfirmRetirement::number, &ConfirmRetirement::generation> kFields{};
};

// --- settings -------------------------------------------------------------------------------

// Sets a cluster setting; without a value it goes back to its default.
struct SetSetting {
  std::string name;
  std::optional<std::string> value;

  static constexpr FieldList<&SetSetting::name, &SetSetting::value> kFields{};
};

// The same for a value that was made of the one there was: refused if it has changed since.
struct ReplaceSetting {
  std::string name;
  std::optional<std::string> seen;
  std::optional<std::string> value;

  static constexpr FieldList<&ReplaceSetting::name, &ReplaceSetting::seen, &ReplaceSetting::value>
      kFields{};
};

// Sets a setting, unless the setting `guard` no longer has the value that the proposer saw.
struct GuardedSetting {
  std::string name;
  std::optional<std::string> value;
  std::string guard;
  std::optional<std::string> seen;

  static constexpr FieldList<&GuardedSetting::name, &GuardedSetting::value, &GuardedSetting::guard,
                             &GuardedSetting::seen>
      kFields{};
};

// Returns the change that stores `value` under the key, or that removes the key if there is none.
template <class Value, class Name>
[[nodiscard]] SetSetting set_key(const MapKey<Value, Name>& key,
                                 const std::optional<std::type_identity_t<Value>>& value) {
  return {.name = std::string(key.name),
          .value = value ? std::optional(encode_key_value(*value)) : std::nullopt};
}

template <class Name>
[[nodiscard]] SetSetting set_flag(const MapKey<FlagValue, Name>& key, bool is_set = true) {
  return set_key(key, is_set ? std::optional(FlagValue()) : std::nullopt);
}

// Like set_key(), but the change is refused if the key has changed since `map`.
template <class Value, class Name>
[[nodiscard]] ReplaceSetting replace_key(const ClusterMap& map, const MapKey<Value, Name>& key,
                                         const std::optional<std::type_identity_t<Value>>& value) {
  return {.name = std::string(key.name),
          .seen = map.copy_setting(key),
          .value = set_key(key, value).value};
}

struct SetReplicationFactor {
  uint8_t wanted = 0;

  static constexpr FieldList<&SetReplicationFactor::wanted> kFields{};
};

// Up when every partition has as many, down before the first is to have fewer.
struct SetReplicationInForce {
  uint8_t from = 0;
  uint8_t to = 0;

  static constexpr FieldList<&SetReplicationInForce::from, &SetReplicationInForce::to> kFields{};
};

// --- partitions -----------------------------------------------------------------------------

// Each step of the changes below is done or refused by itself; Applied names the refused ones.

// Done if the partition is in `epoch`: `primary` begins the next one.
struct PrimaryStep {
  PartitionIndex partition{0};
  Epoch epoch{0};
  NodeNumber primary{0};

  bool operator==(const PrimaryStep&) const = default;
  static constexpr FieldList<&PrimaryStep::partition, &PrimaryStep::epoch, &PrimaryStep::primary>
      kFields{};
};

// The replicas it is to have, sorted. `primary`: see what uses it.
struct PlaceStep {
  PartitionIndex partition{0};
  Epoch epoch{0};
  std::vector<NodeNumber> replicas;
  NodeNumber primary{0};

  bool operator==(const PlaceStep&) const = default;
  static constexpr FieldList<&PlaceStep::partition, &PlaceStep::epoch, &PlaceStep::replicas,
                             &PlaceStep::primary>
      kFields{};
};

// Gives partitions a primary, which is a node of R or N that is up or leaving. The same node again:
// a new epoch.
struct SetPrimaries {
  std::vector<PrimaryStep> steps;

  static constexpr FieldList<&SetPrimaries::steps> kFields{};
};

// STABLE(R) -> JOINT(R, N). The primary stays. Newcomers have to be up.
struct BeginMoves {
  std::vector<PlaceStep> steps;

  static constexpr FieldList<&BeginMoves::steps> kFields{};
};

// JOINT(R, N) -> STABLE(N), with a primary of N. REQUIRES of the proposer: `epoch` was reported
// active, and each newcomer's pull complete.
struct SwitchMoves {
  std::vector<PrimaryStep> steps;

  static constexpr FieldList<&SwitchMoves::steps> kFields{};
};

// JOINT(R, N) -> STABLE(R), with a primary of R.
struct CancelMoves {
  std::vector<PrimaryStep> steps;

  static constexpr FieldList<&CancelMoves::steps> kFields{};
};

// STABLE(R) -> STABLE(N) at once, with a primary of N. REQUIRES of the proposer: the primary has
// reported that the partition is empty and takes nothing before the next epoch.
struct PlaceEmpty {
  std::vector<PlaceStep> steps;

  static constexpr FieldList<&PlaceEmpty::steps> kFields{};
};

// --- the split (split.h) --------------------------------------------------------------------

// In these changes, `since` is SplitState::since as the proposer saw it.

// Begins the phase `preparing`.
struct BeginSplit {
  LogIndex since{0};
  bool is_automatic = false;

  static constexpr FieldList<&BeginSplit::since, &BeginSplit::is_automatic> kFields{};
};

// A member has prepared its tables, or has drained. The last confirmation begins the next phase.
struct ConfirmSplit {
  NodeNumber number{0};
  BootNumber boot{0};
  LogIndex since{0};

  static constexpr FieldList<&ConfirmSplit::number, &ConfirmSplit::boot, &ConfirmSplit::since>
      kFields{};
};

// Copies the partition's entry for each new partition, in the next epoch, if it is still in the
// sealed `epoch`. REQUIRES of the proposer: a majority has durably acknowledged that epoch.
struct Split {
  Epoch epoch{0};

  static constexpr FieldList<&Split::epoch> kFields{};
};

// Ends an attempt that has timed out, and with it a sealed epoch.
struct AbortSplit {
  LogIndex since{0};

  static constexpr FieldList<&AbortSplit::since> kFields{};
};

// Why AddMember is refused during an attempt. Newcomers compare this text.
inline constexpr std::string_view kJoinAwaitsSplit = "the cluster is splitting into partitions";

// --- MapChange ------------------------------------------------------------------------------

// Alternatives are persisted by their index: append only.
using MapChange =
    std::variant<FoundCluster, AddMember, ChangeState, UpdateAddresses, AnnounceBoot, SetDeparting,
                 RemoveMember, SetSetting, SetReplicationFactor, SetReplicationInForce,
                 SetPrimaries, BeginMoves, SwitchMoves, CancelMoves, PlaceEmpty, ReplaceSetting,
                 GuardedSetting, RetireNumbers, ConfirmRetirement, BeginSplit, ConfirmSplit, Split,
                 AbortSplit>;

[[nodiscard]] std::string encode_change(const MapChange& change);

// Nothing: not what encode_change() writes. What its fields mean is apply()'s to check.
[[nodiscard]] std::optional<MapChange> decode_change(std::string_view bytes);

struct Applied {
  NodeNumber number{0};                 // FoundCluster, AddMember: who it is now
  std::vector<PartitionIndex> refused;  // steps whose partition was not as it should be
};

enum class Refusal : uint8_t {
  late,         // what it relies on has changed: look at the map, and propose anew if need be
  not_founded,  // there is no cluster yet
  already_founded,
  invalid,         // a field is beyond its limits: never retried
  unknown_member,  // no such number (any more)
  name_taken,      // by a member that isn't down, or for good
  no_number,       // none is free
  transition,      // no way from this state to that one
  still_needed,    // it holds partitions, doesn't depart, or is the only one
  too_few,         // a partition has fewer replicas
  too_many,        // settings
};

struct Refused {
  Refusal why{};
  std::string message;  // for people
};

// Applies the entry that stands at `index` of Raft's log. Refused: nothing but the version changes.
// REQUIRES: index > map.version, check(map).
[[nodiscard]] Result<Applied, Refused> apply(ClusterMap& map, LogIndex index,
                                             const MapChange& change);

// Removes the settings `<prefix><number>` whose number belongs to no member.
[[nodiscard]] std::vector<MapChange> forget_member_settings(const ClusterMap& map,
                                                            std::string_view prefix);

// Does the same for each row of map_keys.def with this lifetime, which is `member` or `healing`.
[[nodiscard]] std::vector<MapChange> forget_former_members(const ClusterMap& map,
                                                           KeyLifetime lifetime);

// An entry of Raft's log that isn't about the map. REQUIRES: index > map.version.
void skip(ClusterMap& map, LogIndex index);

}  // namespace quoris::topology
