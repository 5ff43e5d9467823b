// Media types in Content-Type and Accept. Pure. Source: RFC 9110, 8.3.1 and 12.5.1.
#pragma once

#include "http/request.h"

namespace quoris::http {

// Content-Type is application/json, in any letter case and with any parameters.
[[nodiscard]] bool has_json_body(const Request& request);

// An Accept header lists application/json with a weight above 0.
[[nodiscard]] bool accepts_json(const Request& request);

// The same for text/html, which a browser lists when it navigates to a page.
[[nodiscard]] bool accepts_html(const Request& request);

}  // namespace quoris::http
