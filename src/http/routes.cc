#include "http/routes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <vector>

#include "base/text.h"
#include "http/encodings.h"

namespace quoris::http {

namespace {

constexpr auto kRoutes = std::to_array<Route>({
    {"GET", "/", &show_page, "*"},
    {"GET", "/keys/", &read_key, "consistency explain path"},
    {"PUT", "/keys/", &write_key, "consistency ttl path"},
    {"DELETE", "/keys/", &remove_key, "consistency path"},
    {"GET", "/keys", &list_keys, "cursor match count type explain"},
    {"POST", "/commands", &run_commands},
    {"GET", "/metrics", &show_metrics, "*"},
    {"GET", "/admin/status", &show_status},
    {"GET", "/admin/history", &show_history},
    {"GET", "/admin/nodes", &show_nodes},
    {"GET", "/admin/events", &show_events},
    {"POST", "/admin/join", &join_cluster},
    {"POST", "/admin/leave", &leave_cluster},
    {"GET", "/health/live", &tell_live, "*", true},
    {"GET", "/health/ready", &tell_ready, "*", true},
    {"GET", "/health/ok-to-stop", &tell_ok_to_stop, "*", true},
});

bool fits(const Route& route, std::string_view path) {
  if (path == route.path) return true;
  return route.path.size() > 1 && route.path.ends_with('/') && path.starts_with(route.path);
}

// A target may be a whole URL, of which the path counts.
std::string_view without_authority(std::string_view target) {
  const size_t scheme = target.find("://");
  if (target.starts_with('/') || scheme == std::string_view::npos) return target;
  const size_t path = target.find('/', scheme + 3);
  return path == std::string_view::npos ? "/" : target.substr(path);
}

bool lists_word(std::string_view words, std::string_view word) {
  while (!words.empty()) {
    if (take_item(words, ' ') == word) return true;
  }
  return false;
}

// A parameter that clients add only to get past caches: "_=1712", "nocache=1", or a bare "0.5731".
bool is_cache_buster(std::string_view name, std::string_view value) {
  constexpr std::string_view kNames =
      "bust buster cache cache-bust cache-buster cache_bust cache_buster cachebust cachebuster cb "
      "no-cache no_cache nocache nonce preventcache r rand random rnd t time timestamp ts v ver "
      "version";
  const bool is_bare_token =
      value.empty() && name.find_first_of("0123456789") != std::string_view::npos;
  return name.starts_with('_') || is_bare_token || lists_word(kNames, to_lower(name));
}

// An error message that names the first unknown or repeated parameter, if there is one.
std::optional<std::string> check_parameters(const Route& route, std::string_view query) {
  if (route.parameters == "*") return std::nullopt;
  std::vector<std::string> seen;
  while (!query.empty()) {
    std::string_view value = take_item(query, '&');
    if (value.empty()) continue;
    std::string name = decode_percent(take_item(value, '=')).value_or("");
    if (!lists_word(route.parameters, name)) {
      if (route.method == "GET" && is_cache_buster(name, value)) continue;
      return fmt::format("unknown parameter '{}': this request takes {}", name,
                         route.parameters.empty() ? "none" : route.parameters);
    }
    if (std::ranges::find(seen, name) != seen.end()) {
      return fmt::format("the parameter '{}' is given twice", name);
    }
    seen.push_back(std::move(name));
  }
  return std::nullopt;
}

Response not_allowed(const std::string& allowed, std::string_view method) {
  const std::string headers = fmt::format("Allow: {}\r\n", allowed);
  if (method == "OPTIONS") return Response{.status = 204, .headers = headers};
  Response response = error_response(
      405, "ERR", fmt::format("the method {} is not allowed here; use {}", method, allowed));
  response.headers = headers;
  return response;
}

}  // namespace

std::variant<Found, Response> find_route(const Request& request) {
  std::string_view target = without_authority(request.target);
  target = target.substr(0, target.find('#'));
  const std::string_view path = target.substr(0, target.find('?'));
  const std::string_view method =
      request.method == "HEAD" ? std::string_view("GET") : std::string_view(request.method);
  std::string allowed;
  for (const Route& route : kRoutes) {
    if (!fits(route, path)) continue;
    if (route.method == method) {
      std::optional<std::string> rest = decode_percent(path.substr(route.path.size()));
      std::string query(target.substr(std::min(path.size() + 1, target.size())));
      if (!rest || !decode_percent(query)) {
        return error_response(400, "ERR",
                              "a % in the URL must be followed by two hexadecimal digits");
      }
      if (const std::optional<std::string> error = check_parameters(route, query)) {
        return error_response(400, "ERR", *error);
      }
      return Found{.route = &route, .rest = std::move(*rest), .query = std::move(query)};
    }
    allowed += route.method == "GET" ? "GET, HEAD, " : fmt::format("{}, ", route.method);
  }
  if (!allowed.empty()) return not_allowed(allowed + "OPTIONS", request.method);
  return error_response(404, "ERR", "unknown path: docs/http.md lists the routes");
}

}  // namespace quoris::http
