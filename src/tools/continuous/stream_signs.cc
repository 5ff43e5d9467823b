#include "tools/continuous/stream_signs.h"

#include <algorithm>

#include "base/text.h"
#include "store/render/partition_flush.h"

namespace quoris::tools::continuous {

namespace {

constexpr std::string_view kTimedPingStart = "*2\r\n$4\r\nPING\r\n$13\r\n";
constexpr size_t kPingDigits = 13;
constexpr size_t kTimedPingBytes = kTimedPingStart.size() + kPingDigits + 2;

std::optional<int64_t> heartbeat_at_start(std::string_view bytes) {
  if (bytes.size() < kTimedPingBytes || !bytes.starts_with(kTimedPingStart)) return std::nullopt;
  return parse_int64(bytes.substr(kTimedPingStart.size(), kPingDigits));
}

// `at` is the position of "lush".
bool is_flush_at(std::string_view bytes, size_t at) {
  constexpr size_t kCommandLead = 9;  // from the '*' of the command
  constexpr size_t kMarkerLead = 10;  // from the start of the marker key
  constexpr size_t kBytesMax = 32;
  if (at >= kCommandLead && bytes[at - kCommandLead] == '*') {
    const std::string name = to_lower(bytes.substr(at - kCommandLead + 2, kBytesMax));
    return name.starts_with("\r\n$8\r\nflushall\r\n") || name.starts_with("\r\n$7\r\nflushdb\r\n");
  }
  if (at < kMarkerLead) return false;
  const std::string_view key = bytes.substr(at - kMarkerLead, kBytesMax);
  return store::parse_flush_marker(key.substr(0, key.find('\r'))).has_value();
}

bool contains_flush(std::string_view bytes) {
  for (const std::string_view part : {"LUSH", "lush"}) {
    for (size_t at = bytes.find(part); at != std::string_view::npos;
         at = bytes.find(part, at + 1)) {
      if (is_flush_at(bytes, at)) return true;
    }
  }
  return false;
}

}  // namespace

std::optional<int64_t> last_heartbeat_ms(std::string_view bytes) {
  std::optional<int64_t> last;
  // A forward search for the rare letter is much faster than one for the whole start.
  const size_t lead = kTimedPingStart.find('P');
  for (size_t at = bytes.find("PING", lead); at != std::string_view::npos;
       at = bytes.find("PING", at + 1)) {
    if (const std::optional<int64_t> time_ms = heartbeat_at_start(bytes.substr(at - lead)))
      last = time_ms;
  }
  return last;
}

bool has_only_heartbeats(std::string_view bytes) {
  constexpr std::string_view kPlainPing = "*1\r\n$4\r\nping\r\n";
  for (;;) {
    if (heartbeat_at_start(bytes)) {
      bytes.remove_prefix(kTimedPingBytes);
    } else if (equals_ignoring_case(bytes.substr(0, kPlainPing.size()), kPlainPing)) {
      bytes.remove_prefix(kPlainPing.size());
    } else {
      return bytes.empty();
    }
  }
}

bool FlushFinder::finds_flush(std::string_view bytes) {
  constexpr size_t kOverlapBytes = 32;
  tail_ += bytes.substr(0, kOverlapBytes);
  const bool has_flush = contains_flush(tail_) || contains_flush(bytes);
  if (bytes.size() > kOverlapBytes) tail_ = bytes.substr(bytes.size() - kOverlapBytes);
  tail_.erase(0, tail_.size() - std::min(tail_.size(), kOverlapBytes));
  return has_flush;
}

}  // namespace quoris::tools::continuous
