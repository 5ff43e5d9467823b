#include "tools/backup/metadata.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/join_strings.h"
#include "base/text.h"
#include "resp/refusals.h"
#include "search/query_settings.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

constexpr std::string_view kEmptyStateSuffix = "/empty";

std::string_view take_word(std::string_view& line) {
  const std::string_view word = line.substr(0, line.find(' '));
  line.remove_prefix(std::min(word.size() + 1, line.size()));
  return word;
}

std::string name_of_listed_user(std::string_view line) {
  take_word(line);
  return std::string(take_word(line));
}

// Returns none if the server keeps no deletions, as Redis does.
Result<std::vector<std::string>> read_deleted_users(Client& server) {
  const Result<resp::Value> reply = server.call({"REPLCONF", "deleted-users", "1"});
  if (!reply) return reply.error();
  std::vector<std::string> names;
  for (const resp::Value& name : reply->items) names.push_back(name.text);
  if (!resp::error_in(*reply).starts_with("NOPERM")) return names;
  const Result<resp::Value> info = server.call({"INFO", "server"});
  if (info && !info_field(*info, "redis_version").empty() &&
      info_field(*info, "quoris_version").empty()) {
    return names;
  }
  return Error{Errc::invalid_argument, "REPLCONF deleted-users: " + reply->text};
}

void print_users(const LineSink& print, std::string_view text, std::vector<std::string> names) {
  for (std::string& name : names) name = quote_for_display(name);
  if (!names.empty()) print(fmt::format("{}: {}", text, join_strings(names, ", ")));
}

// Also passes on the deletions of users that the target lacks, so that its own backups have them.
Status write_deletions(Client& server, const Manifest& manifest, const resp::Value& present,
                       std::string_view own_name, const LineSink& print) {
  if (manifest.deleted_users.empty()) return ok();
  const Result<resp::Value> link = server.call({"CONFIG", "GET", "masteruser"});
  if (!link) return link.error();
  const std::string link_user = field_of(*link, "masteruser").text;
  std::vector<std::string_view> words{"ACL", "DELUSER"};
  std::vector<std::string> deleted;
  std::vector<std::string> spared;
  for (const std::string& name : manifest.deleted_users) {
    const bool is_spared =
        name == "default" || name == own_name || (!name.empty() && name == link_user);
    if (!is_spared) words.push_back(name);
    const auto has_name = [&name](const resp::Value& user) {
      return name_of_listed_user(user.text) == name;
    };
    if (std::ranges::any_of(present.items, has_name))
      (is_spared ? spared : deleted).push_back(name);
  }
  if (words.size() > 2) {
    const Result<resp::Value> reply = server.call(words);
    if (!reply) return reply.error();
    if (!resp::error_in(*reply).empty())
      return Error{Errc::invalid_argument, "ACL DELUSER: " + reply->text};
  }
  print_users(print, "deleted, as at the backup's source", deleted);
  print_users(print, "WARNING: deleted at the source, but kept for this login or the link", spared);
  return ok();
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
  Result<std::vector<std::string>> deleted = read_deleted_users(server);
  if (!deleted) return deleted.error();
  manifest.deleted_users = std::move(deleted).value();
  Result<std::vector<std::string>> values = read_settings(server, settings);
  if (!values) return values.error();
  manifest.settings = std::move(values).value();
  return ok();
}

Result<std::vector<std::string>> read_settings(Client& server,
                                               std::span<const std::string_view> names) {
  const Result<resp::Value> config = read_cluster_config(server);
  if (!config) return config.error();
  std::map<std::string, std::string> values;
  for (size_t i = 0; i + 1 < config->items.size(); i += 2) {
    values[config->items[i].text] = config->items[i + 1].text;
  }
  std::vector<std::string_view> words{"CONFIG", "GET"};
  words.insert(words.end(), names.begin(), names.end());
  Result<resp::Value> reply = server.call(words);
  // Redis 6 takes only one name.
  if (reply && !resp::error_in(*reply).empty()) reply = server.query({"CONFIG", "GET", "*"});
  if (!reply) return reply.error();
  for (size_t i = 0; i + 1 < reply->items.size(); i += 2) {
    const std::string& name = reply->items[i].text;
    if (std::ranges::contains(names, name)) values[name] = reply->items[i + 1].text;
  }
  // A backup fits a cluster of any shape, so it has no settings of the topology.
  for (const char* name :
       {"auto-split", "bootstrap-expect", "forget-after", "heal-after", "key-groups",
        "on-data-loss", "primary-rack", "rack", "replication-factor", "spread-replicas"}) {
    values.erase(name);
  }
  std::vector<std::string> settings;
  settings.reserve(values.size());
  for (const auto& [name, value] : values) settings.push_back(fmt::format("{} {}", name, value));
  return settings;
}

Result<bool> has_keys(Client& server) {
  const Result<resp::Value> size = server.query({"DBSIZE"});
  if (!size) return size.error();
  const Result<resp::Value> info = server.query({"INFO", "keyspace"});
  if (!info) return info.error();
  return size->integer > 0 || !info_lines(*info, "db").empty();
}

Status write_restored_state(Client& server, const std::string& state) {
  const Result<bool> is_filled = has_keys(server);
  if (!is_filled) return is_filled.error();
  const std::string text = fmt::format("{}{}", state, *is_filled ? "" : kEmptyStateSuffix);
  const Result<resp::Value> reply = server.query({"REPLCONF", "restored-from", text});
  return reply ? ok() : Status(reply.error());
}

Result<std::string> read_restored_state(Client& server, const resp::Value& replication) {
  const std::string text = info_field(replication, "restored_from");
  if (text.empty() || text.ends_with(kEmptyStateSuffix))
    return text.substr(0, text.find(kEmptyStateSuffix));
  const Result<bool> is_filled = has_keys(server);
  if (!is_filled) return is_filled.error();
  return *is_filled ? text : std::string();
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

Status write_users(Client& server, const Manifest& manifest, std::string_view own_name,
                   const LineSink& print) {
  const Result<resp::Value> present = server.query({"ACL", "LIST"});
  if (!present) return present.error();
  const Result<std::vector<std::string>> deleted_here = read_deleted_users(server);
  if (!deleted_here) return deleted_here.error();
  if (Status done = write_deletions(server, manifest, *present, own_name, print); !done)
    return done;
  std::vector<std::string> lines;
  std::vector<std::string> left_out;
  for (const std::string& line : manifest.users) {
    std::string name = name_of_listed_user(line);
    if (std::ranges::contains(*deleted_here, name) ||
        std::ranges::contains(manifest.deleted_users, name)) {
      left_out.push_back(std::move(name));
    } else {
      lines.push_back(line);
    }
  }
  // The connection's own user comes last, because it may lose the permission to go on.
  const std::string own = fmt::format("user {} ", own_name);
  std::stable_partition(lines.begin(), lines.end(),
                        [&own](const std::string& line) { return !line.starts_with(own); });
  for (const std::string& line : lines) {
    // Setting an unchanged default user would still detach it from a cluster's `requirepass`.
    if (std::ranges::count(present->items, line, &resp::Value::text) > 0) continue;
    if (Status written = write_user(server, line, *present); !written) return written;
  }
  print_users(print, "left out, because they were deleted since", left_out);
  print("restored " + counted(lines.size(), "user"));
  return ok();
}

}  // namespace quoris::tools
