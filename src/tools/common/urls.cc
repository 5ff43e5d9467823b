// Server addresses: HOST[:PORT], or redis[s]://[[USER:]PASSWORD@]HOST[:PORT][/0][?QUERY].
// valkey[s]:// means the same.
#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/text.h"
#include "tools/common/arguments.h"

namespace quoris::tools {

namespace {

struct ServerUrl {
  HostPort address;
  std::optional<bool> uses_tls;  // unknown without a scheme
  std::string user;
  std::string password;
  std::string lone_word;  // a login without a colon
};

Error url_error(const std::string& what) {
  return {Errc::invalid_argument, "invalid URL: " + what};
}

// Removes the text up to and including the separator, and returns it without the separator.
std::string_view take_url_part(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

Status parse_server_address(std::string text, ServerUrl& url) {
  const bool is_port = parse_uint64(text).has_value();
  if (text.ends_with(']') || text.find(':') == std::string::npos) text += ":6379";
  const Result<HostPort> address = parse_host_port(text);
  if (!address || is_port || text.find_first_of("@/#=, ") != std::string::npos) {
    return Error{Errc::invalid_argument,
                 "an address must be HOST[:PORT], or a redis:// or rediss:// URL"};
  }
  url.address = *address;
  return ok();
}

// `rest` follows the scheme. Parameters that only tune a client library are ignored.
Status parse_url_parts(std::string_view rest, ServerUrl& url) {
  if (const size_t at = rest.rfind('@'); at != std::string_view::npos) {
    std::string_view login = rest.substr(0, at);
    rest.remove_prefix(at + 1);
    if (login.find("password=") != std::string_view::npos &&
        login.find('?') != std::string_view::npos) {
      return url_error("write @ in a parameter as %40");
    }
    if (login.find(':') == std::string_view::npos) {
      url.lone_word = login;
    } else {
      url.user = take_url_part(login, ':');
      url.password = login;
    }
  }
  std::string_view path = take_url_part(rest, '?');
  const std::string address(take_url_part(path, '/'));
  bool names_database = !path.empty() && path != "0";
  while (!rest.empty()) {
    std::string_view value = take_url_part(rest, '&');
    const std::string_view name = take_url_part(value, '=');
    if (name == "password") url.password = value;
    if (name == "username" || name == "user") url.user = value;
    if ((name == "db" || name == "database") && value != "0") names_database = true;
    if ((name == "ssl" || name == "tls") && to_lower(value) != "false" && value != "0")
      url.uses_tls = true;
  }
  if (names_database) return url_error("remove the database; this command covers all databases");
  for (std::string* text : {&url.user, &url.password, &url.lone_word}) {
    const std::optional<std::string> decoded = decode_percent(*text);
    if (!decoded) return url_error("% must be followed by two hexadecimal digits");
    *text = *decoded;
  }
  return parse_server_address(address, url);
}

// Adds to what earlier addresses have put into `url`.
Status parse_server_url(const std::string& text, ServerUrl& url) {
  const bool is_tls = text.starts_with("rediss://") || text.starts_with("valkeys://");
  if (!is_tls && !text.starts_with("redis://") && !text.starts_with("valkey://")) {
    return parse_server_address(text, url);
  }
  ServerUrl next;
  next.uses_tls = is_tls;
  Status parsed = parse_url_parts(std::string_view(text).substr(text.find("//") + 2), next);
  if (!parsed) return parsed;
  if (url.uses_tls && url.uses_tls != next.uses_tls) {
    return url_error("redis:// and rediss:// can't be mixed");
  }
  for (const auto field : {&ServerUrl::user, &ServerUrl::password, &ServerUrl::lone_word}) {
    if ((next.*field).empty()) next.*field = url.*field;
  }
  url = next;
  return ok();
}

}  // namespace

Result<Endpoint> Arguments::endpoint(const std::vector<std::string>& addresses, Login login) const {
  Endpoint result;
  Client::Options& client = result.client;
  ServerUrl url;
  for (const std::string& text : addresses) {
    if (const Status parsed = parse_server_url(text, url); !parsed)
      return error(parsed.error().message);
    client.addresses.push_back(url.address);
  }
  result.uses_tls = has("tls") || url.uses_tls.value_or(false);
  const bool uses_flags = login == Login::prefer_flags || url.password.empty();
  client.user = uses_flags && has("user") ? last("user") : url.user;
  client.password = uses_flags && has("password") ? last("password") : url.password;
  if (client.password.empty()) client.password = default_password;
  client.is_password_optional = login == Login::prefer_url && url.password.empty();
  // redis-cli takes a lone word as the password. It is the user if a password is given too.
  if (!url.lone_word.empty() && url.lone_word != client.password) {
    if (client.user.empty() && !client.password.empty()) {
      client.user = url.lone_word;
    } else if (!has("password")) {
      client.password = url.lone_word;
    }
  }
  if (!has("timeout")) return result;
  const Result<uint64_t> seconds = number("timeout", 0);
  if (!seconds || *seconds == 0) return error("--timeout needs a positive number of seconds");
  client.patience_us = client.silence_us = *seconds * 1'000'000;
  return result;
}

Result<Endpoint> Arguments::endpoint_of(const Flag& flag) const {
  if (has(flag.name)) return endpoint(all(flag.name));
  return error(fmt::format(
      "--{0} is missing: give the server's address, as in --{0} 127.0.0.1:7001", flag.name));
}

}  // namespace quoris::tools
