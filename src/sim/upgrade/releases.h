// The previous release, which a simulated node can announce, and what it can read.
//
// The table describes the published release, and doesn't derive from the feature gates that it
// tests. Whatever it doesn't list is new in this build.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace quoris::sim {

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

// The ordinals from `first` to `last`.
struct WireRange {
  WireFamily family = WireFamily::bus_message;
  uint64_t first = 0;
  uint64_t last = 0;
};

struct Release {
  std::string_view name;
  uint16_t bus_version = 0;
  std::span<const WireRange> known;

  [[nodiscard]] bool knows(WireFamily family, uint64_t ordinal) const;
};

[[nodiscard]] const Release& previous_release();

[[nodiscard]] std::string_view name_of(WireFamily family);

}  // namespace quoris::sim
