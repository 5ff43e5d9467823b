// Appends formatted text to a string. Use this instead of fmt::format_to, which makes the compiler
// generate all of fmt's formatting code again in each translation unit.
#pragma once

#include <fmt/format.h>

#include <string>

namespace quoris {

void append_vformat(std::string& out, fmt::string_view format, fmt::format_args arguments);

template <class... Args>
void append_format(std::string& out, fmt::format_string<Args...> format, Args&&... arguments) {
  append_vformat(out, format, fmt::make_format_args(arguments...));
}

}  // namespace quoris
