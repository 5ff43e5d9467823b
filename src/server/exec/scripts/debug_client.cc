#include "server/exec/scripts/debug_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace quoris::server {

namespace {

constexpr resp::RequestLimits kLimits{.bulk_max = DebugClient::kWordMax,
                                      .buffer_max = DebugClient::kInputMax};

}  // namespace

DebugClient::DebugClient(Terms terms, Dialog& dialog)
    : terms_(std::move(terms)), dialog_(dialog), went_on_ns_(terms_.clock.monotonic_ns()) {}

void DebugClient::show(std::span<const std::string> lines) {
  std::string bytes = fmt::format("*{}\r\n", lines.size());
  for (const std::string& line : lines) {
    bytes += '+';
    const size_t begin = bytes.size();
    bytes += line;
    std::replace_if(
        bytes.begin() + static_cast<ptrdiff_t>(begin), bytes.end(),
        [](char c) { return c == '\r' || c == '\n'; }, ' ');
    bytes += "\r\n";
  }
  send(bytes);
}

void DebugClient::send(std::string_view bytes) {
  uint64_t took_some_ns = terms_.clock.monotonic_ns();
  while (!bytes.empty() && !is_gone_) {
    const std::optional<size_t> count = dialog_.write(bytes, terms_.wait_ms);
    const uint64_t now_ns = terms_.clock.monotonic_ns();
    is_gone_ = !count || (*count == 0 && now_ns - took_some_ns > kStalledNs);
    if (is_gone_) return;
    if (*count > 0) took_some_ns = now_ns;
    bytes.remove_prefix(*count);
    static_cast<void>(terms_.look_around());  // next_command() asks again
  }
}

Result<DebugClient::Words, std::string> DebugClient::next_command() {
  while (reader_.commands().empty()) {
    const Result<Done, std::string> received = receive();
    if (!received) return received.error();
  }
  const auto words = reader_.arguments(reader_.commands().front());
  Words command(words.begin(), words.end());
  reader_.drop(1);
  went_on_ns_ = terms_.clock.monotonic_ns();
  return command;
}

Result<Done, std::string> DebugClient::receive() {
  if (is_gone_) return std::string();
  const bool begins = reader_.buffered() == 0;
  const std::span<char> room = reader_.prepare();
  const std::optional<size_t> count = dialog_.read(room, terms_.wait_ms);
  is_gone_ = !count;
  if (is_gone_) return std::string();
  if (!terms_.look_around()) return std::string("Script killed by user with SCRIPT KILL...");
  if (*count == 0) return Done{};
  // Redis takes no inline commands here.
  if (begins && room.front() != '*') return std::string("protocol error");
  switch (reader_.commit(*count, kLimits)) {
    case resp::ReadStatus::ok:
      return Done{};
    case resp::ReadStatus::protocol_error:
      return std::string("protocol error");
    case resp::ReadStatus::over_limit:
      break;
  }
  return std::string("max client buffer reached");
}

bool DebugClient::is_overdue() {
  const bool is_late = terms_.clock.monotonic_ns() - went_on_ns_ >= terms_.overdue_ns;
  if (is_late && is_gone_) terms_.on_abandoned();
  return is_late;
}

}  // namespace quoris::server
