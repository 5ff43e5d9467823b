// Fingerprint: a fixed-size summary of a key, by which two copies are compared. Pure.
//
// It depends neither on the value's encoding nor on how the value was cut into parts. It ignores
// what may differ between a primary and its replica: the order of JSON members, a HyperLogLog's
// cached count, and a stream's delivery times, counters and producer IDs.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "tools/keys/source_key.h"

namespace quoris::tools {

struct Fingerprint {
  std::string type = {};  // as TYPE returns it; empty if the key is missing
  bool is_supported = true;
  int64_t expire_at_ms = store::kNoExpiry;
  uint64_t size = 0;  // bytes of a string, else elements
  uint64_t ordered = 0;
  uint64_t unordered = 0;
  // Hash fields with a TTL count here only, because they may expire during the comparison.
  uint64_t timed_fields = 0;
  uint64_t timed = 0;
  int64_t last_field_expiry_ms = 0;

  void add(const ValuePart& part);
  void finish(const ValueOutline& outline);

  // These add what a stream or a Bloom filter has beyond its parts.
  void add_ordered(std::string_view element);
  void add_header(std::string_view header);
  void add_group(std::string_view group, std::string_view last_id);
  void add_consumer(std::string_view group, std::string_view consumer);
  void add_pending(std::string_view group, std::string_view id, std::string_view consumer,
                   uint64_t deliveries);

  [[nodiscard]] PartVisitor visitor();

  // Returns whether the key is missing at this time, if nothing changes it.
  [[nodiscard]] bool is_gone_at(int64_t time_ms) const;
};

}  // namespace quoris::tools
