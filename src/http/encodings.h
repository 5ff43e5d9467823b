// Lists in headers, the parameters of a URL, and base64. Pure.
// Sources: RFC 3986 (percent-encoding), RFC 4648 (base64).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace quoris::http {

// Removes the first item of a list from its front, and returns it without surrounding blanks.
[[nodiscard]] std::string_view take_item(std::string_view& list, char separator);

// A parameter of a query ("a=1&b=2"), decoded; '+' is a space there. Nothing: there is none of that
// name, or it is malformed.
[[nodiscard]] std::optional<std::string> query_parameter(std::string_view query,
                                                         std::string_view name);

// REQUIRES: the result is under 2 GiB.
[[nodiscard]] std::string encode_base64(std::string_view bytes);

// Nothing: it isn't base64. The '=' at the end may be missing.
[[nodiscard]] std::optional<std::string> decode_base64(std::string_view text);

}  // namespace quoris::http
