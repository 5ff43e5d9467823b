// SentinelClient: the state of one connection to `sentinel-port`.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/stream.h"
#include "resp/reply_writer.h"
#include "server/connection/session.h"

namespace quoris::server {

struct SentinelClient {
  using Names = std::set<std::string, std::less<>>;

  const Stream& stream;
  SessionId id{0};
  int64_t created_s = 0;
  int64_t last_active_ms = 0;
  size_t input_bytes = 0;
  size_t memory = 0;  // as SentinelPort has last counted it
  std::string_view last_command = "NULL";
  resp::Protocol protocol = resp::Protocol::resp2;
  bool knows_password = false;  // never true without `sentinel-password`
  bool is_library = false;      // it has sent CLIENT SETINFO
  bool is_closing = false;
  ReplyMode reply_mode = ReplyMode::on;
  ClientTracking tracking{};  // only shown: the port has no keys
  std::string name{};
  std::string library_name{};
  std::string library_version{};
  Names channels{};
  Names patterns{};
  std::shared_ptr<void> drill{};             // from start_map_change(), while FAILOVER runs
  std::optional<std::string> drill_error{};  // set when it has ended; empty after success

  [[nodiscard]] size_t subscriptions() const { return channels.size() + patterns.size(); }

  [[nodiscard]] std::string_view flags() const { return subscriptions() > 0 ? "P" : "N"; }

  // Returns its line for CLIENT LIST and ACL LOG, without a line end. Libraries expect all the
  // fields of exec/client_list.h.
  [[nodiscard]] std::string line(int64_t now_ms) const;
};

}  // namespace quoris::server
