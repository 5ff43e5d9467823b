#include "http/guard.h"

#include <algorithm>

#include "base/text.h"
#include "http/encodings.h"
#include "http/media_type.h"

namespace quoris::http {

namespace {

constexpr std::string_view kDefaultUser = "default";

// An address, or localhost: no name that somebody else could lead here.
bool is_unmistakable(std::string_view host) {
  if (host.starts_with('[')) return true;
  const std::string name = to_lower(host.substr(0, host.find(':')));
  const bool is_address =
      std::ranges::all_of(name, [](char c) { return (c >= '0' && c <= '9') || c == '.'; });
  return is_address || name == "localhost" || name.ends_with(".localhost");
}

// A browser that speaks TLS says itself whether the page and what it asks are of one origin, and no
// page can write that. So it is right also behind a proxy that has changed the Host.
bool is_of_another_site(const Request& request) {
  const std::string_view origin = request.header("origin");
  if (origin.empty() || request.header("sec-fetch-site") == "same-origin") return false;
  const size_t scheme = origin.find("://");
  return scheme == std::string_view::npos ||
         !equals_ignoring_case(origin.substr(scheme + 3), request.header("host"));
}

Response forbid(std::string_view why) { return error_response(403, "DENIED", why); }

bool begins_with(std::string_view text, std::string_view word) {
  return equals_ignoring_case(text.substr(0, word.size()), word);
}

}  // namespace

std::optional<Response> refusal_of(const Request& request, bool is_by_trust) {
  const std::string_view host = request.header("host");
  if (is_of_another_site(request)) {
    return forbid(
        "cross-origin requests are refused; a reverse proxy must forward the browser's Host "
        "header");
  }
  if (is_by_trust && !is_unmistakable(host)) {
    return forbid(
        "in protected mode without a password, the Host header must be an IP address or localhost");
  }
  if (request.method == "POST" && !has_json_body(request)) {
    return error_response(415, "ERR", "send this with Content-Type: application/json");
  }
  return std::nullopt;
}

bool is_default_user(std::string_view authorization) {
  const std::optional<Credentials> credentials = credentials_of(authorization);
  return !credentials || credentials->user == kDefaultUser;
}

std::optional<Credentials> credentials_of(
    std::string_view authorization,
    const std::function<bool(std::string_view)>& is_password_prefix) {
  constexpr std::string_view kBasic = "basic ";
  constexpr std::string_view kBearer = "bearer ";
  const bool is_basic = begins_with(authorization, kBasic);
  if (!is_basic && !begins_with(authorization, kBearer)) return std::nullopt;
  const std::string_view rest = authorization.substr((is_basic ? kBasic : kBearer).size());
  const std::optional<std::string> text = is_basic ? decode_base64(rest) : std::string(rest);
  if (!text) return std::nullopt;
  const size_t colon = text->find(':');
  if (colon == std::string::npos) {
    if (is_basic) return std::nullopt;
    return Credentials{.user = std::string(kDefaultUser), .password = *text};
  }
  Credentials found{.user = text->substr(0, colon), .password = text->substr(colon + 1)};
  if (found.user.empty()) found.user = kDefaultUser;
  if (!is_basic && is_password_prefix && is_password_prefix(found.user)) {
    return Credentials{.user = std::string(kDefaultUser), .password = *text};
  }
  return found;
}

}  // namespace quoris::http
