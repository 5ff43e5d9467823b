#include "http/media_type.h"

#include <string_view>

#include "base/text.h"
#include "http/encodings.h"
#include "http/response.h"

namespace quoris::http {

namespace {

// Removes the type from the front, and leaves its parameters.
bool take_json_type(std::string_view& media_type) {
  return equals_ignoring_case(take_item(media_type, ';'), kJsonType);
}

bool has_zero_weight(std::string_view parameters) {
  while (!parameters.empty()) {
    std::string_view value = take_item(parameters, ';');
    if (equals_ignoring_case(take_item(value, '='), "q")) return parse_double(value) == 0.0;
  }
  return false;
}

}  // namespace

bool has_json_body(const Request& request) {
  // Some clients repeat the type in a list.
  std::string_view types = request.header("content-type");
  std::string_view media_type = take_item(types, ',');
  return take_json_type(media_type);
}

bool accepts_json(const Request& request) {
  for (const Header& header : request.headers) {
    if (header.name != "accept") continue;
    for (std::string_view list = header.value; !list.empty();) {
      std::string_view range = take_item(list, ',');
      if (take_json_type(range) && !has_zero_weight(range)) return true;
    }
  }
  return false;
}

}  // namespace quoris::http
