#include "types/json/text/printer.h"

#include <bit>
#include <charconv>
#include <cmath>
#include <utility>

#include "types/json/document/container.h"

namespace quoris::types::json {

namespace {

constexpr size_t kNumberTextMax = 40;
constexpr size_t kEscapeMax = 6;
constexpr size_t kPieceBytes = 8192;  // so many packed bytes are printed after one check for space
constexpr size_t kWord = sizeof(uint64_t);

char* put_text(char* out, std::string_view text) { return out + text.copy(out, text.size()); }

// Prints the number 0.digits * 10^point. It gets an exponent from 1e16 up and below 1e-5.
char* put_digits(char* out, std::string_view digits, int point) {
  const auto count = static_cast<int>(digits.size());
  if (point > 16 || point < -4) {
    *out++ = digits.front();
    if (count > 1) out = put_text(put_text(out, "."), digits.substr(1));
    *out++ = 'e';
    return std::to_chars(out, out + 4, point - 1).ptr;
  }
  if (point <= 0) return put_text(std::fill_n(put_text(out, "0."), -point, '0'), digits);
  if (point >= count) return put_text(std::fill_n(put_text(out, digits), point - count, '0'), ".0");
  for (int i = 0; i < count; ++i) {
    if (i == point) *out++ = '.';
    *out++ = digits[static_cast<size_t>(i)];
  }
  return out;
}

char* put_real(char* out, const char* value) {
  char text[kNumberTextMax];
  if (packed::tag_of(value) != packed::kDouble) {
    const packed::Decimal decimal = packed::decimal_of(value);
    if (decimal.is_negative) *out++ = '-';
    const std::string_view digits(text, std::to_chars(text, std::end(text), decimal.mantissa).ptr);
    return put_digits(out, digits, static_cast<int>(digits.size() - decimal.scale));
  }
  const double number = std::get<double>(packed::number_of(value));
  if (std::signbit(number)) *out++ = '-';
  const char* const end =
      std::to_chars(text, std::end(text), std::fabs(number), std::chars_format::scientific).ptr;
  const char* const e = std::find<const char*>(text, end, 'e');
  int exponent = 0;
  std::from_chars(e + (e[1] == '+' ? 2 : 1), end, exponent);
  if (text[1] != '.') return put_digits(out, {text, e}, exponent + 1);
  text[1] = text[0];
  return put_digits(out, {text + 1, e}, exponent + 1);
}

char* put_integer(char* out, const char* value) {
  const uint8_t tag = packed::tag_of(value);
  const uint64_t bits =
      tag < packed::kShortString ? tag : packed::load(value + 1, packed::kTags[tag].size - 1U);
  if (tag < packed::kNegative) return std::to_chars(out, out + kNumberTextMax, bits).ptr;
  return std::to_chars(out, out + kNumberTextMax, static_cast<int64_t>(~bits)).ptr;
}

// Returns how many bytes at the start of a word need no escape.
size_t plain_bytes(uint64_t word) {
  constexpr uint64_t kOnes = 0x0101010101010101;
  const auto below = [](uint64_t bytes, uint64_t limit) {
    return (bytes - kOnes * limit) & ~bytes;
  };
  // Flipping bit 1 maps the control characters onto themselves, and the quote right above them.
  const uint64_t marks = below(word ^ (kOnes * 2), 0x21) | below(word ^ (kOnes * '\\'), 1);
  return static_cast<size_t>(std::countr_zero(marks & (kOnes * 0x80))) / 8;
}

char* put_character(char* out, char character) {
  const auto code = static_cast<uint8_t>(character);
  if (code >= 0x20) {
    if (character == '"' || character == '\\') *out++ = '\\';
    *out++ = character;
    return out;
  }
  *out++ = '\\';
  if (const size_t at = std::string_view("\b\t\n\f\r").find(character); at != std::string::npos) {
    *out++ = "btnfr"[at];
    return out;
  }
  out = put_text(out, code < 16 ? "u000" : "u001");
  *out++ = "0123456789abcdef"[code % 16];
  return out;
}

// Copies whole words as long as they lie before `end`. REQUIRES: space for a word more.
[[gnu::always_inline]] inline char* put_escaped(char* out, std::string_view text, const char* end) {
  const char* at = text.data();
  for (size_t left = text.size(); left > 0;) {
    size_t plain = 0;
    if (static_cast<size_t>(end - at) >= kWord) [[likely]] {
      uint64_t word = 0;
      std::memcpy(&word, at, kWord);
      std::memcpy(out, &word, kWord);
      plain = plain_bytes(word);
      if (plain >= left) return out + left;
      out += plain;
    }
    if (plain < kWord) out = put_character(out, at[plain++]);
    at += plain;
    left -= plain;
  }
  return out;
}

[[gnu::always_inline]] inline char* put_string(char* out, std::string_view text, const char* end) {
  *out++ = '"';
  out = put_escaped(out, text, end);
  *out++ = '"';
  return out;
}

// Prints a run as minified text, with a comma behind each item. It may read up to `end`.
// REQUIRES: space_for() the run.
char* put_items(char* out, std::string_view run, Kind container, const char* end) {
  for (const char* at = run.data(); at != run.data() + run.size(); *out++ = ',') {
    if (container == Kind::object) {
      const std::string_view name = packed::body_of(at);
      out = put_string(out, name, end);
      *out++ = ':';
      at = name.data() + name.size();
    }
    const char* const value = std::exchange(at, packed::skip(at));
    const Kind kind = packed::kind_of(value);
    if (kind == Kind::string) {
      out = put_string(out, packed::body_of(value), end);
    } else if (kind == Kind::integer) {
      out = put_integer(out, value);
    } else if (kind == Kind::real) {
      out = put_real(out, value);
    } else if (kind == Kind::null) {
      out = put_text(out, "null");
    } else if (kind == Kind::boolean) {
      out = Value(value).boolean() ? put_text(out, "true") : put_text(out, "false");
    } else {
      const std::string_view body = packed::body_of(value);
      *out++ = kind == Kind::array ? '[' : '{';
      out = put_items(out, body, kind, end) - (body.empty() ? 0 : 1);
      *out++ = kind == Kind::array ? ']' : '}';
    }
  }
  return out;
}

// No packed byte becomes more than six characters, as "false," and "\u0001" do.
size_t space_for(std::string_view bytes) { return kEscapeMax * bytes.size() + kNumberTextMax; }

}  // namespace

void Printer::escaped(std::string_view text) {
  const char* const end = text.data() + text.size();
  while (!text.empty() && !is_too_large()) {
    const std::string_view piece = text.substr(0, kPieceBytes);
    out_.commit(put_escaped(out_.reserve(space_for(piece)), piece, end));
    text.remove_prefix(piece.size());
    breath_.copied(piece.size());
  }
}

void Printer::string(std::string_view text) {
  out_.append('"');
  escaped(text);
  out_.append('"');
}

// Prints without the comma behind the last item. REQUIRES: there is an item.
void Printer::short_run(std::string_view run, Kind container) {
  constexpr size_t kBytesOfUnit = 32;
  breath_.work(1 + run.size() / kBytesOfUnit);
  out_.commit(put_items(out_.reserve(space_for(run)), run, container, run.data() + run.size()) - 1);
}

void Printer::items(Items all, Kind container) {
  for (Item item; !is_too_large() && all.next(item);) {
    container == Kind::object ? member(item.name) : element();
    value(item.value);
  }
}

void Printer::slots(const Container& container) {
  for (const Container::Slot& slot : container.slots()) {
    if (is_too_large()) return;
    if (slot.child) {
      container.kind() == Kind::object ? member(slot.child_name()) : element();
      value(Value(*slot.child));
    } else if (slot.run().size() > kPieceBytes) {
      items({slot.run(), container.kind(), 0}, container.kind());
    } else {
      element();
      short_run(slot.run(), container.kind());
    }
  }
}

void Printer::value(Value value) {
  if (is_too_large()) return;
  const bool is_short = value.container() == nullptr && value.packed_size() <= kPieceBytes;
  if (is_short && (is_minified_ || !value.has_items()))
    return short_run(value.bytes(), Kind::array);
  if (!value.has_items()) return string(value.string());
  open(value.kind());
  if (is_minified_ && value.container() != nullptr) {
    slots(*value.container());
  } else {
    items(value.items(), value.kind());
  }
  close(value.kind());
}

void Printer::open(Kind kind) {
  out_.append(kind == Kind::array ? '[' : '{');
  ++depth_;
  is_first_ = true;
}

void Printer::element() {
  if (!std::exchange(is_first_, false)) out_.append(',');
  new_line();
}

void Printer::member(std::string_view name) {
  element();
  string(name);
  out_.append(':');
  if (!is_too_large()) out_.append(layout_.space);
}

void Printer::close(Kind kind) {
  --depth_;
  if (!std::exchange(is_first_, false)) new_line();
  out_.append(kind == Kind::array ? ']' : '}');
}

void Printer::new_line() {
  if (is_minified_ || is_too_large()) return;
  out_.append(layout_.newline);
  for (size_t i = 0; i < depth_ && !is_too_large(); ++i) out_.append(layout_.indent);
  breath_.copied(layout_.newline.size() + depth_ * layout_.indent.size());
}

}  // namespace quoris::types::json
