#include "tools/backup/metadata.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "resp/refusals.h"
#include "search/query_settings.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

std::string_view take_word(std::string_view& line) {
  const std::string_view word = line.substr(0, line.find(' '));
  line.remove_prefix(std::min(word.size() + 1, line.size()));
  return word;
}

// `line` is "user NAME RULE...". The server joins the words of a selector again.
Status write_user(Client& server, std::string_view line, const resp::Value& present) {
  take_word(line);
  const std::string_view name = take_word(line);
  std::vector<std::string_view> words{"ACL", "SETUSER", name};
  const std::string prefix = fmt::format("user {} ", name);
  const auto is_same_user = [&](const resp::Value& user) { return user.text.starts_with(prefix); };
  if (std::ranges::any_of(present.items, is_same_user)) words.emplace_back("reset");
  while (!line.empty()) words.push_back(take_word(line));
  const Result<resp::Value> reply = server.call(words);
  if (!reply) return reply.error();
  if (resp::error_in(*reply).empty()) return ok();
  return Error{Errc::invalid_argument, fmt::format("ACL SETUSER {}: {}", name, reply->text)};
}

// Returns the settings from `CLUSTER CONFIG SET` as names and values; none for a standalone node.
Result<resp::Value> read_cluster_config(Client& server) {
  Result<resp::Value> reply = server.call({"CLUSTER", "CONFIG", "GET", "*"});
  if (reply && resp::error_in(*reply).starts_with("NOPERM")) {
    return Error{Errc::invalid_argument, "CLUSTER CONFIG GET: " + reply->text};
  }
  return reply;
}

// A newer server may have libraries although FUNCTION is renamed.
bool is_before_functions(Client& server, const Error& error) {
  if (error.message.find("ERR unknown command") == std::string::npos) return false;
  const Result<resp::Value> info = server.query({"INFO", "server"});
  return info && info->text.find("redis_version:6.") != std::string::npos;
}

}  // namespace

Status read_libraries(Client& server, Manifest& manifest) {
  const Result<resp::Value> reply = server.query({"FUNCTION", "LIST", "WITHCODE"});
  if (!reply) return is_before_functions(server, reply.error()) ? ok() : Status(reply.error());
  for (const resp::Value& library : reply->items) {
    manifest.libraries.push_back(field_of(library, "library_code").text);
  }
  return ok();
}

Status read_users_and_settings(Client& server, std::span<const std::string_view> settings,
                               Manifest& manifest) {
  const Result<resp::Value> users = server.query({"ACL", "LIST"});
  if (!users) return users.error();
  for (const resp::Value& user : users->items) manifest.users.push_back(user.text);
  const Result<resp::Value> config = read_cluster_config(server);
  if (!config) return config.error();
  std::map<std::string, std::string> values;
  for (size_t i = 0; i + 1 < config->items.size(); i += 2) {
    values[config->items[i].text] = config->items[i + 1].text;
  }
  for (const std::string_view name : settings) {
    const Result<resp::Value> reply = server.query({"CONFIG", "GET", name});
    if (!reply) return reply.error();
    if (!reply->items.empty()) values[std::string(name)] = field_of(*reply, name).text;
  }
  // A backup fits a cluster of any shape, so it has no settings of the topology.
  for (const char* name :
       {"auto-split", "bootstrap-expect", "forget-after", "heal-after", "key-groups",
        "on-data-loss", "primary-rack", "rack", "replication-factor", "spread-replicas"}) {
    values.erase(name);
  }
  for (const auto& [name, value] : values) {
    manifest.settings.push_back(fmt::format("{} {}", name, value));
  }
  return ok();
}

Status write_settings(Client& server, const Manifest& manifest) {
  const Result<resp::Value> config = read_cluster_config(server);
  if (!config) return config.error();
  const bool is_cluster = resp::error_in(*config).empty();
  for (std::string_view value : manifest.settings) {
    const std::string_view name = take_word(value);
    const Result<resp::Value> reply = is_cluster
                                          ? server.query({"CLUSTER", "CONFIG", "SET", name, value})
                                          : server.query({"CONFIG", "SET", name, value});
    if (!reply) return reply.error();
  }
  return ok();
}

Status write_users(Client& server, const Manifest& manifest, std::string_view own_name) {
  const Result<resp::Value> present = server.query({"ACL", "LIST"});
  if (!present) return present.error();
  // The connection's own user comes last, because it may lose the permission to go on.
  const std::string own = fmt::format("user {} ", own_name);
  std::vector<std::string> lines = manifest.users;
  std::stable_partition(lines.begin(), lines.end(),
                        [&own](const std::string& line) { return !line.starts_with(own); });
  for (const std::string& line : lines) {
    // Setting an unchanged default user would still detach it from a cluster's `requirepass`.
    if (std::ranges::count(present->items, line, &resp::Value::text) > 0) continue;
    if (Status written = write_user(server, line, *present); !written) return written;
  }
  return ok();
}

}  // namespace quoris::tools
