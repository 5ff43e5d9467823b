// The cluster map: who is a member and who owns what. The only truth about both; Raft's state
// machine (cluster/topology/map_change.h changes it, nothing else does).
//
// Two nodes that have applied the same entries hold equal maps, byte for byte (map_codec.h).
// What always holds is written down as check() in map_check.h. Members, settings and sets of nodes
// are sorted and without doubles, so that equal things have equal bytes.
// Not in here: Raft's voters, which are Raft's own, and what changes by the second (leases, load).
// Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "cluster/topology/map_keys.h"
#include "cluster/topology/slot.h"

namespace quoris::topology {

inline constexpr uint16_t kNodeNumberMax = (1U << kNodeNumberBits) - 1;
inline constexpr NodeNumber kNoNode{0};

// A random id of a node or a cluster, in hexadecimal digits.
inline constexpr size_t kIdSize = 40;

inline constexpr size_t kNameMax = 64;  // of a node, a cluster, a rack, a setting
inline constexpr size_t kHostMax = 255;
inline constexpr size_t kProgramMax = 32;
// While members bring their keys together each of them needs one (merge.h).
inline constexpr size_t kSettingsMax = 256 + kNodeNumberMax;
inline constexpr size_t kSettingValueMax = 4096;

// A node of weight 2 holds twice as much as one of weight 1. More than 16 would leave the light
// ones nothing, and make the ring large.
inline constexpr uint8_t kWeightMax = 16;

// As many as there may be voters: more copies than that make writes slow and nothing safer.
inline constexpr uint8_t kReplicationFactorMax = 7;
inline constexpr uint8_t kReplicationFactorDefault = 3;

// Ordinals are persisted: append only.
enum class MemberState : uint8_t {
  joining = 1,  // let in; has not yet caught up with the map and gets no data
  up = 2,
  down = 3,     // the leader has declared it so; its last lease is over
  stale = 4,    // it is there, but fit for neither lease nor primacy (its clock, its disk)
  leaving = 5,  // up, and on its way out: `departs`
};

struct Addresses {
  std::string host;  // as other nodes reach it: a name or an address
  uint16_t client_port = 0;
  uint16_t cluster_port = 0;
  std::string announce_host;  // as clients are told; empty: host

  bool operator==(const Addresses&) const = default;
  static constexpr FieldList<&Addresses::host, &Addresses::client_port, &Addresses::cluster_port,
                             &Addresses::announce_host>
      kFields{};
};

struct Member {
  NodeNumber number{0};
  std::string identity;  // stands with its data; 40 hexadecimal digits
  std::string name;      // --node-id; with '#' and the number once somebody else has taken it
  Addresses addresses;
  std::string rack;  // empty: one rack with all others that say nothing
  uint8_t weight = 1;
  BootNumber boot{0};
  MemberState state = MemberState::joining;
  Incarnation incarnation{0};  // in which `state` was observed; begins anew with each boot
  bool departs = false;        // gets nothing any more, and goes when it holds nothing
  std::string program;         // its version
  LogIndex changed{0};         // the map's version when anything of this changed last

  bool operator==(const Member&) const = default;
  static constexpr FieldList<&Member::number, &Member::identity, &Member::name, &Member::addresses,
                             &Member::rack, &Member::weight, &Member::boot, &Member::state,
                             &Member::incarnation, &Member::departs, &Member::program,
                             &Member::changed>
      kFields{};
};

// Primacy belongs to one life of a node.
struct Primary {
  NodeNumber node{0};
  BootNumber boot{0};

  bool operator==(const Primary&) const = default;
  static constexpr FieldList<&Primary::node, &Primary::boot> kFields{};
};

// The epoch in which a node was added to a partition.
struct Since {
  NodeNumber node{0};
  Epoch epoch{0};

  bool operator==(const Since&) const = default;
  static constexpr FieldList<&Since::node, &Since::epoch> kFields{};
};

struct Partition {
  Epoch epoch{0};
  std::vector<NodeNumber> replicas;  // R
  std::vector<NodeNumber> future;    // N; empty: it doesn't move
  Primary primary;
  std::vector<Since> since;  // of all in R and N

  [[nodiscard]] bool is_moving() const { return !future.empty(); }

  // The set that it will have.
  [[nodiscard]] const std::vector<NodeNumber>& settled() const {
    return is_moving() ? future : replicas;
  }

  bool operator==(const Partition&) const = default;
  static constexpr FieldList<&Partition::epoch, &Partition::replicas, &Partition::future,
                             &Partition::primary, &Partition::since>
      kFields{};
};

struct Setting {
  std::string name;
  std::string value;

  bool operator==(const Setting&) const = default;
  static constexpr FieldList<&Setting::name, &Setting::value> kFields{};
};

// Returns an entry for the settings with which a cluster is created.
template <class Value>
[[nodiscard]] Setting first_setting(const MapKey<Value>& key,
                                    const std::type_identity_t<Value>& value) {
  return {.name = std::string(key.name), .value = encode_key_value(value)};
}

// The value of kDataSetting in a cluster that keeps its data together.
inline constexpr std::string_view kSharedData = "shared";
// Value of a cluster that has begun to share data: members are handing over what each had of its
// own (merge.h). Until that is done clients see no data.
inline constexpr std::string_view kMergingData = "merging";

struct ClusterMap {
  LogIndex version{0};  // of the entry of Raft's log that was applied last
  std::string name;
  std::string id;  // empty: no cluster was founded yet
  uint64_t hash_seed = 0;
  uint8_t replication_wanted = 0;
  uint8_t replication_in_force = 0;  // every partition has at least so many replicas
  NodeNumber next_number{1};         // the lowest that was never used; see node_numbers.h
  std::vector<Member> members;       // by number
  std::vector<Partition> partitions;
  std::vector<Setting> settings;  // by name; map_keys.def lists the names

  [[nodiscard]] bool is_founded() const { return !id.empty(); }

  // Null if there is none.
  [[nodiscard]] const Member* find(NodeNumber number) const;
  [[nodiscard]] Member* find(NodeNumber number);
  [[nodiscard]] const Member* find_identity(std::string_view identity) const;
  [[nodiscard]] const Member* find_name(std::string_view name) const;
  [[nodiscard]] const Partition* find(PartitionIndex partition) const;
  [[nodiscard]] Partition* find(PartitionIndex partition);

  // Null: not set.
  [[nodiscard]] const std::string* find_setting(std::string_view name) const;
  // The stored bytes, as ReplaceSetting and GuardedSetting compare them.
  [[nodiscard]] std::optional<std::string> copy_setting(std::string_view setting) const;
  // For the code that applies changes. The caller observes the limits on settings.
  void put_setting(std::string_view setting, std::string value);

  [[nodiscard]] bool has(std::string_view key) const { return find_setting(key) != nullptr; }

  // Returns nothing if the key is not set, or if its value doesn't decode.
  template <class Value, class Name>
  [[nodiscard]] std::optional<Value> get(const MapKey<Value, Name>& key) const {
    const std::string* const bytes = find_setting(key);
    if (bytes == nullptr) return std::nullopt;
    return decode_key_value<Value>(*bytes);
  }

  // The partitions' data is replicated.
  [[nodiscard]] bool shares_data() const {
    const std::string* data = find_setting(kDataSetting);
    return data != nullptr && (*data == kSharedData || *data == kMergingData);
  }

  // A database other than 0 has been written to.
  [[nodiscard]] bool uses_databases() const { return has(kDatabasesSetting); }

  // The same, and members still hand over what they had of their own.
  [[nodiscard]] bool is_merging() const {
    const std::string* data = find_setting(kDataSetting);
    return data != nullptr && *data == kMergingData;
  }

  // REQUIRES: is_founded().
  [[nodiscard]] PartitionIndex partition_of(Slot slot) const;

  bool operator==(const ClusterMap&) const = default;
  static constexpr FieldList<&ClusterMap::version, &ClusterMap::name, &ClusterMap::id,
                             &ClusterMap::hash_seed, &ClusterMap::replication_wanted,
                             &ClusterMap::replication_in_force, &ClusterMap::next_number,
                             &ClusterMap::members, &ClusterMap::partitions, &ClusterMap::settings>
      kFields{};
};

// For sorted sets of nodes, as they stand in the map.
[[nodiscard]] bool contains(const std::vector<NodeNumber>& nodes, NodeNumber node);
[[nodiscard]] bool is_node_set(const std::vector<NodeNumber>& nodes);

// The node that has taken a member's name; the member is called after its number since. Null: there
// is none, or not any more.
[[nodiscard]] const Member* successor_of(const ClusterMap& map, const Member& member);

// The node may begin an epoch as primary: it is there and well.
[[nodiscard]] bool can_be_primary(const ClusterMap& map, NodeNumber node);

// The node may be given copies.
[[nodiscard]] bool can_take_data(const Member& member);

}  // namespace quoris::topology
