#include "base/append_format.h"

#include <iterator>

namespace quoris {

void append_vformat(std::string& out, fmt::string_view format, fmt::format_args arguments) {
  fmt::vformat_to(std::back_inserter(out), format, arguments);
}

}  // namespace quoris
