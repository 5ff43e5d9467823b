// What a browser could be made to do by another site is refused: it sends a visitor's password
// along, and reaches servers that the site can't. Pure.
// Source: Fetch Metadata (W3C) for Sec-Fetch-Site.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "http/request.h"
#include "http/response.h"

namespace quoris::http {

// Why the request isn't served. `is_by_trust`: the client is let in only because it comes from this
// machine and needs no password (protected mode); so would be a page whose name was made to lead
// here, and the server has to be named by its address or as localhost.
[[nodiscard]] std::optional<Response> refusal_of(const Request& request, bool is_by_trust);

struct Credentials {
  std::string user;
  std::string password;
};

// Whoever sends this Authorization header, or none, is the default user. While he needs no password
// any is good, so a password that was sent tells nothing.
[[nodiscard]] bool is_default_user(std::string_view authorization);

// Of an Authorization header: "Basic ...", or "Bearer name:password", where the name may be missing
// with its colon. Nothing: neither of them. `is_password_prefix` tells a Bearer password that
// contains a colon from a name and a password.
[[nodiscard]] std::optional<Credentials> credentials_of(
    std::string_view authorization,
    const std::function<bool(std::string_view)>& is_password_prefix = {});

}  // namespace quoris::http
