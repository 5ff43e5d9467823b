// The values that a client sends in a JSON body. Pure.
#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "http/json.h"

namespace quoris::http {

// Text, a number as it was written, or {"base64": "..."}. Nothing: it is none of them.
[[nodiscard]] std::optional<std::string> bytes_of(const Json& json);

// An error message that names the first unknown or repeated field of an object, if there is one.
[[nodiscard]] std::optional<std::string> check_fields(
    const Json& json, std::initializer_list<std::string_view> known);

}  // namespace quoris::http
