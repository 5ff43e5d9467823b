// The releases that a simulated node can announce, and what each of them can read.
//
// The tables describe published releases, and don't derive from the feature gates that they test.
// Whatever they don't list is new in this build.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace quoris::sim {

struct Release {
  std::string_view name;
  uint16_t bus_version = 0;
  uint64_t weight = 0;  // in the search's draw
};

// A set of messages or records that are numbered on the wire or on disk.
enum class WireFamily : uint8_t {
  bus_message,   // member::AllMessages
  notification,  // member::Notification::Kind
  item,          // data::Item
  batch_step,    // data::StepAction
  request,       // server::RemoteRequestKind
  request_flag,  // kPositionFlag
  map_change,    // topology::MapChange
  mutation,      // store::MutationKind
  data_format,   // store::DataFormat
};

inline constexpr uint64_t kPositionFlag = 1;

// The ordinals from `first` to `last`, which a release and all later ones know.
struct WireRange {
  std::string_view since;
  WireFamily family = WireFamily::bus_message;
  uint64_t first = 0;
  uint64_t last = 0;
  std::string_view mark{};  // a coverage mark for their use after an upgrade
};

// Oldest first.
[[nodiscard]] std::span<const Release> older_releases();

// Returns null if no older release has that name.
[[nodiscard]] const Release* find_older_release(std::string_view name);

// Returns null if the table does not list the ordinal.
[[nodiscard]] const WireRange* find_wire_range(WireFamily family, uint64_t ordinal);

// REQUIRES: `release` is one of older_releases().
[[nodiscard]] bool knows(const Release& release, WireFamily family, uint64_t ordinal);

[[nodiscard]] std::string_view name_of(WireFamily family);

}  // namespace quoris::sim
