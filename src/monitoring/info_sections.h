// The sections of INFO: a table of names and of what writes them.
//
// Sections, fields and their order are redis-server 7.0.15's, because exporters and client
// libraries read them by name; what has no counterpart here stands with the value that Redis
// shows when it is not used. Our own fields stand behind a section's last one.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "server/runtime/caller.h"
#include "server/stats/info_writer.h"

namespace quoris::server {

struct MonitoringParts;

struct InfoSection {
  std::string_view name;       // as an argument of INFO
  std::string_view title;      // as the reply shows it
  bool by_default = true;      // part of INFO without arguments
  bool needs_cluster = false;  // a node that runs alone has no such section
  void (*write)(MonitoringParts& node, InfoWriter& out) = nullptr;
  // Replaces `write` in a section that depends on the client's port.
  void (*write_for_port)(MonitoringParts& node, ClientPort port, InfoWriter& out) = nullptr;
};

// In the order in which INFO shows them.
[[nodiscard]] std::span<const InfoSection> info_sections();

[[nodiscard]] bool asks_for_keyspace(std::span<const std::string_view> names);

// What INFO with these section names answers, whatever their case and order.
[[nodiscard]] std::string info_text(MonitoringParts& node, ClientPort port,
                                    std::span<const std::string_view> names);

}  // namespace quoris::server
