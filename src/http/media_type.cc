#include "http/media_type.h"

#include <string_view>

#include "base/text.h"
#include "http/encodings.h"
#include "http/response.h"

namespace quoris::http {

namespace {

// Removes the type from the front, and leaves its parameters.
bool take_type(std::string_view& media_type, std::string_view wanted) {
  return equals_ignoring_case(take_item(media_type, ';'), wanted);
}

bool has_zero_weight(std::string_view parameters) {
  while (!parameters.empty()) {
    std::string_view value = take_item(parameters, ';');
    if (equals_ignoring_case(take_item(value, '='), "q")) return parse_double(value) == 0.0;
  }
  return false;
}

bool accepts_type(const Request& request, std::string_view type) {
  for (const Header& header : request.headers) {
    if (header.name != "accept") continue;
    for (std::string_view list = header.value; !list.empty();) {
      std::string_view range = take_item(list, ',');
      if (take_type(range, type) && !has_zero_weight(range)) return true;
    }
  }
  return false;
}

}  // namespace

bool has_json_body(const Request& request) {
  // Some clients repeat the type in a list.
  std::string_view types = request.header("content-type");
  std::string_view media_type = take_item(types, ',');
  return take_type(media_type, kJsonType);
}

bool accepts_json(const Request& request) { return accepts_type(request, kJsonType); }

bool accepts_html(const Request& request) { return accepts_type(request, "text/html"); }

}  // namespace quoris::http
