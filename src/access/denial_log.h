// DenialLog: requests and logins that were refused, the newest first (ACL LOG).
//
// The same refusal again within a minute counts in its entry, as in Redis.
// Limits: `max` entries, given with each note, and kBytesMax; as much of each text as kTextMax.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

namespace quoris::access {

struct DenialEntry {
  uint64_t count = 1;
  std::string_view reason;   // "command", "key", "channel", "auth", "tls-cert"
  std::string_view context;  // "toplevel", "multi", "lua"
  std::string object;        // the command, key or channel
  std::string user;
  int64_t changed_ms = 0;  // when it was refused last
  std::string client;      // who was refused last, as in CLIENT LIST
  uint64_t id = 0;         // set by the log, like the next field
  int64_t created_ms = 0;
};

class DenialLog {
 public:
  // Of a key, a name, or what is told of a client.
  static constexpr size_t kTextMax = 1024;
  static constexpr size_t kBytesMax = size_t{4} << 20;

  void note(DenialEntry entry, size_t max);

  void clear() {
    entries_.clear();
    bytes_ = 0;
  }

  [[nodiscard]] const std::deque<DenialEntry>& entries() const { return entries_; }

 private:
  std::deque<DenialEntry> entries_;
  size_t bytes_ = 0;  // of all of them
  uint64_t next_id_ = 0;
};

}  // namespace quoris::access
