// The setting `replicaof`: the server whose data this one copies.
#include <fmt/format.h>

#include "base/text.h"
#include "server/settings/special_settings.h"

namespace quoris::server::special {

// "host port", "no one", or nothing.
Outcome parse_replicaof(SettingValues& values, const Custom::Input& input) {
  const auto is_word = [&input](size_t index, std::string_view word) {
    return equals_ignoring_case(input.words[index], word);
  };
  if (input.words.empty() || (input.words.size() == 2 && is_word(0, "no") && is_word(1, "one"))) {
    values.replicaof = HostPort();
    return Done{};
  }
  if (input.words[0].find_first_of("/@") != std::string::npos) {
    return std::string(
        "Invalid master host: give a host and a port, not a URL. The login belongs in masteruser "
        "and masterauth");
  }
  if (input.words.size() != 2) return std::string("wrong number of arguments");
  const auto port = parse_uint64(input.words[1]);
  if (!port || *port > UINT16_MAX) return std::string("Invalid master port");
  const std::string& host = input.words[0];
  // It goes to the log, and into lines of a file.
  for (const char c : host) {
    if (c <= ' ' || c > '~' || c == '"' || c == '\'') return std::string("Invalid master host");
  }
  if (host.empty()) return std::string("Invalid master host");
  values.replicaof = {.host = host, .port = static_cast<uint16_t>(*port)};
  return Done{};
}

std::string format_replicaof(const SettingValues& values) {
  const HostPort& source = values.replicaof;
  return source.host.empty() ? std::string() : fmt::format("{} {}", source.host, source.port);
}

std::vector<std::string> replicaof_lines(const SettingValues& values) {
  return quoted_if_empty(format_replicaof(values));
}

}  // namespace quoris::server::special
