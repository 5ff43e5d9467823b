// JsonWriter: JSON as it is written, value by value, without a tree.
//
// Commas stand where they must. Any bytes may be text: what isn't UTF-8 becomes U+FFFD, and '<',
// '>', '&' and the two line separators of Unicode are escaped, so that the result can stand in a
// page or a script. Numbers are integers below 2^53, or doubles; infinities and NaN become null.
// Pure. Source: RFC 8259.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace quoris {

class JsonWriter {
 public:
  // `out` outlives this; it is appended to.
  explicit JsonWriter(std::string& out) : out_(out) {}

  void begin_object() { begin('{'); }

  void end_object() { end('}'); }

  void begin_array() { begin('['); }

  void end_array() { end(']'); }

  // The name of the value that comes next. REQUIRES: in an object.
  void name(std::string_view name);

  void text(std::string_view bytes);
  void number(int64_t value);
  void number(uint64_t value);
  void number(double value);
  void boolean(bool value);
  void null();

  // A member of an object in one go.
  void text(std::string_view member, std::string_view bytes) {
    name(member);
    text(bytes);
  }

  template <class Number>
  void number(std::string_view member, Number value) {
    name(member);
    if constexpr (std::is_floating_point_v<Number>) {
      number(static_cast<double>(value));
    } else if constexpr (std::is_signed_v<Number>) {
      number(static_cast<int64_t>(value));
    } else {
      number(static_cast<uint64_t>(value));
    }
  }

  void boolean(std::string_view member, bool value) {
    name(member);
    boolean(value);
  }

 private:
  void begin(char bracket);
  void end(char bracket);
  void separate();
  void append_quoted(std::string_view bytes);

  std::string& out_;
  std::vector<bool> has_values_;  // of the open brackets, the innermost last
  bool is_named_ = false;         // a name stands before the next value
};

// Length of the character of UTF-8 that `bytes` begin with; 0: they begin with none.
[[nodiscard]] size_t utf8_length(std::string_view bytes) noexcept;

}  // namespace quoris
