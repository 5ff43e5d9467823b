// InfoWriter: the text of a section of INFO.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "base/append_format.h"

namespace quoris::server {

// Lines of one section: "name:value".
class InfoWriter {
 public:
  explicit InfoWriter(std::string& out) : out_(out) {}

  void title(std::string_view name) { append_format(out_, "# {}\r\n", name); }

  template <class T>
  void add(std::string_view name, const T& value) {
    if constexpr (std::is_convertible_v<T, std::string_view>) {
      add_text(name, value);
    } else if constexpr (std::is_integral_v<T> && sizeof(T) >= sizeof(int)) {
      const fmt::format_int digits(value);
      add_text(name, {digits.data(), digits.size()});
    } else {
      append_format(out_, "{}:{}\r\n", name, value);
    }
  }

  // Adds a number with as many decimals as Redis shows there.
  void add_decimal(std::string_view name, double value, int decimals = 2) {
    append_format(out_, "{}:{:.{}f}\r\n", name, value, decimals);
  }

  void add_percent(std::string_view name, double percent) {
    append_format(out_, "{}:{:.2f}%\r\n", name, percent);
  }

  // Microseconds, shown as seconds.
  void add_seconds(std::string_view name, int64_t microseconds) {
    append_format(out_, "{}:{}.{:06}\r\n", name, microseconds / 1'000'000,
                  microseconds % 1'000'000);
  }

  void add_zeros(std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) add(name, 0);
  }

  template <class... Args>
  void line(fmt::format_string<Args...> format, Args&&... args) {
    append_format(out_, format, std::forward<Args>(args)...);
    out_ += "\r\n";
  }

 private:
  [[gnu::noinline]] void add_text(std::string_view name, std::string_view value) {
    out_.append(name).push_back(':');
    out_.append(value).append("\r\n");
  }

  std::string& out_;
};

}  // namespace quoris::server
