#include "tools/status/following.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>

#include "base/join_strings.h"
#include "base/site_role.h"
#include "base/units.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

void describe_followers(const resp::Value& info, StatusFindings& report) {
  const uint64_t end = info_number(info, "master_repl_offset");
  for (size_t i = 0;; ++i) {
    const std::string line = info_field(info, fmt::format("slave{}", i));
    if (line.empty() || !info_attribute(line, "member").empty()) return;
    const auto number = [&line](const char* name) {
      return parse_uint64(info_attribute(line, name)).value_or(0);
    };
    const HostPort address{.host = info_attribute(line, "ip"),
                           .port = static_cast<uint16_t>(number("port"))};
    std::string label = info_field(info, fmt::format("follower{}_name", i));
    if (!label.empty()) label += " at ";
    label += address.port == 0 ? address.host : format_host_port(address);  // a tool has no port
    if (const std::string state = info_attribute(line, "state"); state != "online") {
      report.details.push_back(fmt::format(
          "follower {}: {}", label, state == "wait_bgsave" ? "waiting to sync" : "full sync"));
      continue;
    }
    report.details.push_back(fmt::format("follower {}: {} behind", label,
                                         counted(end - std::min(end, number("offset")), "byte")));
  }
}

void describe_backups(const resp::Value& info, StatusFindings& report) {
  for (size_t i = 0;; ++i) {
    const std::string name = info_field(info, fmt::format("backup{}_name", i));
    if (name.empty()) return;
    report.details.push_back(
        fmt::format("backup {}: {}", name, info_field(info, fmt::format("backup{}_state", i))));
  }
}

Result<std::vector<std::string>> differing_users(Client& standby, const HostPort& address) {
  Client source(standby.edge(), standby.options().at(address), [] {});
  std::map<std::string, std::vector<std::string>> rules;
  for (Client* const server : {&standby, &source}) {
    const Result<resp::Value> users = server->query({"ACL", "LIST"});
    if (!users) return users.error();
    for (const resp::Value& user : users->items) {
      const size_t name = user.text.find(' ') + 1;
      rules[user.text.substr(name, user.text.find(' ', name) - name)].push_back(user.text);
    }
  }
  std::vector<std::string> names;
  for (const auto& [name, lines] : rules) {
    if (lines.size() != 2 || lines[0] != lines[1]) names.push_back(name);
  }
  return names;
}

HostPort followed_address(const resp::Value& info) {
  return {.host = info_field(info, "master_host"),
          .port = static_cast<uint16_t>(info_number(info, "master_port"))};
}

bool is_address_of_site(Client& server, const HostPort& address) {
  if (address == server.address()) return true;
  const Result<resp::Value> nodes = server.call({"NODES", "FULL"});
  return nodes && std::ranges::any_of(nodes->items, [&address](const resp::Value& node) {
           return field_of(node, "client-address").text == format_host_port(address);
         });
}

// Both links are up when two sites follow each other, so only the source's role reveals it.
void judge_role_of_source(Client& server, const HostPort& address, StatusFindings& report) {
  Client source(server.edge(), server.options().at(address), [] {});
  const Result<resp::Value> info = source.query({"INFO", "replication"});
  if (!info || !is_standby_site(info->text)) return;
  const HostPort next = followed_address(*info);
  if (is_address_of_site(server, next)) {
    return report.add(Health::degraded,
                      "no site takes writes (this site and its source follow each other; send "
                      "REPLICAOF NO ONE to one of them)");
  }
  report.details.push_back(
      fmt::format("the source follows {}; if that leads back here, no site takes writes",
                  format_host_port(next)));
}

void describe_source(Client& server, const resp::Value& info, StatusFindings& report) {
  const HostPort source = followed_address(info);
  const bool is_up = info_field(info, "master_link_status") == "up";
  report.details.push_back("standby of " + format_host_port(source));
  // Only a source that is Quoris tells the time.
  const std::optional<uint64_t> lag_ms = parse_uint64(info_field(info, "master_lag_ms"));
  if (!lag_ms) return;
  const std::string lag = fmt::format("{:.1f} s behind", static_cast<double>(*lag_ms) / 1000.0);
  report.details.back() += ": " + lag;
  if (!is_up) return;
  const Result<std::vector<std::string>> names = differing_users(server, source);
  if (!names) {
    report.details.push_back("users were not compared with the source's: " + names.error().message);
  } else if (!names->empty()) {
    report.details.push_back("warning: these users differ from the source's: " +
                             join_strings(*names, ", "));
  }
}

}  // namespace

void describe_following(Client& server, const resp::Value& info, StatusFindings& report) {
  const bool is_standby = is_standby_site(info.text);
  if (is_standby) describe_source(server, info, report);
  if (is_standby && info_field(info, "master_link_status") == "up" &&
      !info_field(info, "slave0").empty())
    judge_role_of_source(server, followed_address(info), report);
  describe_followers(info, report);
  describe_backups(info, report);
}

}  // namespace quoris::tools
