// The status of the REPLICAOF link, and the reports by which every node of a cluster shows it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/fields.h"

namespace quoris::server {

class InfoWriter;
class Runtime;

// Sent between nodes. A reader ignores further fields.
struct SourceStatus {
  enum class Phase : uint8_t { down = 0, connecting = 1, syncing = 2, up = 3 };

  uint64_t generation = 0;
  Phase phase = Phase::down;
  std::string replication_id{};  // empty until a full sync is complete
  uint64_t read_offset = 0;
  uint64_t applied_offset = 0;
  int64_t silent_s = -1;  // since the source last sent anything
  int64_t down_s = -1;    // -1: the link was never up
  uint64_t snapshot_read = 0;
  uint64_t snapshot_total = 0;  // 0: unknown
  std::string problem{};
  uint64_t full_syncs = 0;
  uint64_t not_taken = 0;
  std::string not_taken_kinds{};
  uint64_t stored_offset = 0;   // a promotion applies the stream up to here
  int64_t source_time_ms = 0;   // of the last applied PING; 0: unknown, as with Redis
  int64_t lag_ms = -1;          // since that time; -1: unknown. Each node computes it.
  bool needs_operator = false;  // the link has stopped, and `problem` names the remedy
  // The first thing that the site lacks of the source's data. Reports have it behind kFields.
  std::string missing_data{};
  std::string peer{};  // the source's node that the link uses; last in reports

  [[nodiscard]] bool is_up() const { return phase == Phase::up; }

  // The phase as ROLE names it.
  [[nodiscard]] std::string_view phase_name() const;

  // Writes the fields of INFO from `master_link_status` on that Redis has too.
  void write_info(InfoWriter& out) const;

  bool operator==(const SourceStatus&) const = default;
  static constexpr FieldList<
      &SourceStatus::generation, &SourceStatus::phase, &SourceStatus::replication_id,
      &SourceStatus::read_offset, &SourceStatus::applied_offset, &SourceStatus::silent_s,
      &SourceStatus::down_s, &SourceStatus::snapshot_read, &SourceStatus::snapshot_total,
      &SourceStatus::problem, &SourceStatus::full_syncs, &SourceStatus::not_taken,
      &SourceStatus::not_taken_kinds, &SourceStatus::stored_offset, &SourceStatus::source_time_ms,
      &SourceStatus::needs_operator>
      kFields{};
};

// REQUIRES, for all calls: the node is in a cluster.
class SourceReports {
 public:
  explicit SourceReports(Runtime& runtime) : runtime_(runtime) {}

  // Called by the holder at every tick. Sends the status if it has changed, or a heartbeat is due.
  void publish(SourceStatus status);

  void receive(std::string_view report);

  // Returns false unless a node of this cluster has claimed a link.
  [[nodiscard]] bool are_expected() const;

  // Returns the last report, with the link down if that is outdated.
  [[nodiscard]] SourceStatus status() const;

 private:
  Runtime& runtime_;
  SourceStatus last_;  // sent or received
  uint64_t last_ns_ = 0;
};

}  // namespace quoris::server
