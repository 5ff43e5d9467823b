// The dashboard: one page that is part of the program, and what a browser may do for it.
#pragma once

#include <string_view>

namespace quoris::http {

// page/index.html.
[[nodiscard]] std::string_view page();

// Content-Security-Policy: the page's own script and style run, by their hashes, and nothing else
// does; it talks to this server only. So the page has one <script> and one <style>, and neither
// attributes with script (onclick) nor with style.
[[nodiscard]] std::string_view page_policy();

// What a browser shows if its visitor cancels the login prompt.
[[nodiscard]] std::string_view login_page();

}  // namespace quoris::http
