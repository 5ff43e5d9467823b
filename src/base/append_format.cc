#include "base/append_format.h"

namespace quoris {

void append_vformat(std::string& out, fmt::string_view format, fmt::format_args arguments) {
  // Formatting straight into the string would resize it for every piece.
  fmt::memory_buffer text;
  fmt::vformat_to(fmt::appender(text), format, arguments);
  out.append(text.data(), text.size());
}

}  // namespace quoris
