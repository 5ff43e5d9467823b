// Sources: RFC 8949 (CBOR) and RFC 8746 (typed arrays).
#include <bit>
#include <charconv>
#include <cmath>

#include "base/text.h"
#include "types/json/text/parser.h"

namespace quoris::types::json {

namespace {

enum class Major : uint8_t { positive, negative, bytes, text, array, map, tag, simple };

struct CborHead {
  Major major = Major::simple;
  uint8_t info = 0;
  uint64_t argument = 0;
};

constexpr uint8_t kIndefinite = 31;
constexpr uint64_t kBfloat16Tag = 0x10000;

double half_of(uint64_t bits) {
  const int exponent = static_cast<int>(bits >> 10 & 31);
  const auto fraction = static_cast<double>(bits & 1023);
  const double magnitude = exponent == 0    ? std::ldexp(fraction, -24)
                           : exponent == 31 ? HUGE_VAL
                                            : std::ldexp(fraction + 1024, exponent - 25);
  return (bits & 0x8000) != 0 ? -magnitude : magnitude;
}

double single_of(uint64_t bits) { return std::bit_cast<float>(static_cast<uint32_t>(bits)); }

double float_of(uint64_t bits, size_t width) {
  if (width == 2) return half_of(bits);
  return width == 4 ? single_of(bits) : std::bit_cast<double>(bits);
}

double bfloat_of(uint64_t bits) { return single_of(bits << 16); }

// Returns the decimal with the fewest digits that is nearer to this 16-bit float than to the next.
double shortest_half(uint64_t bits, double (*decode)(uint64_t)) {
  const double exact = decode(bits);
  if (!std::isfinite(exact) || exact == std::trunc(exact)) return exact;
  for (int places = -static_cast<int>(std::floor(std::log10(std::abs(exact))));; ++places) {
    const auto digits = std::llround(exact * std::pow(10.0, places));
    const double decimal =
        parse_double(std::to_string(digits) + "e" + std::to_string(-places)).value_or(exact);
    const double neighbour = decode(std::abs(decimal) < std::abs(exact) ? bits - 1 : bits + 1);
    if (std::abs(decimal - exact) < std::abs(decimal - neighbour)) return decimal;
  }
}

// RedisJSON prints the elements of a typed array with the digits that their own width needs.
double printed_float_of(uint64_t bits, size_t width) {
  if (width == 2) return shortest_half(bits, &half_of);
  double number = float_of(bits, width);
  if (width == 4) {
    char text[32];
    const auto printed = std::to_chars(text, text + sizeof text, static_cast<float>(number),
                                       std::chars_format::scientific);
    std::from_chars(text, printed.ptr, number);
  }
  return number;
}

class CborParser {
 public:
  CborParser(std::string_view bytes, Builder& out, Breath& breath)
      : rest_(bytes), out_(out), breath_(breath) {}

  CborResult parse() {
    if (value() && rest_.empty()) return CborResult::parsed;
    return is_too_deep_ || out_.is_too_large() ? CborResult::beyond_limits : CborResult::malformed;
  }

 private:
  bool take(uint64_t size, std::string_view& bytes) {
    if (size > rest_.size()) return false;
    bytes = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return true;
  }

  bool read_head(CborHead& head) {
    std::string_view bytes;
    if (!take(1, bytes)) return false;
    const uint8_t first = packed::tag_of(bytes.data());
    head = {.major = static_cast<Major>(first >> 5), .info = static_cast<uint8_t>(first & 31)};
    if (head.info < 24) {
      head.argument = head.info;
      return true;
    }
    if (head.info == kIndefinite) return head.major == Major::array || head.major == Major::map;
    if (head.info > 27 || !take(uint64_t{1} << (head.info - 24), bytes)) return false;
    for (const char byte : bytes) head.argument = head.argument << 8 | static_cast<uint8_t>(byte);
    return true;
  }

  bool value() {
    breath_.work();
    CborHead head;
    return read_head(head) && value_behind(head) && !out_.is_too_large();
  }

  bool value_behind(const CborHead& head) {
    switch (head.major) {
      case Major::positive:
        out_.unsigned_number(head.argument);
        return true;
      case Major::negative:
        if (head.argument > INT64_MAX) return real(-1 - static_cast<double>(head.argument));
        out_.number(static_cast<int64_t>(~head.argument));
        return true;
      case Major::text:
        return text(head);
      case Major::array:
      case Major::map:
        return container(head);
      case Major::tag:
        return typed_array(head.argument);
      case Major::simple:
        return simple(head);
      case Major::bytes:
        break;
    }
    return false;
  }

  bool real(double number) {
    if (std::isfinite(number)) out_.number(number);
    return std::isfinite(number);
  }

  bool simple(const CborHead& head) {
    if (head.info >= 25) return real(float_of(head.argument, size_t{1} << (head.info - 24)));
    if (head.info == 20 || head.info == 21) out_.boolean(head.info == 21);
    if (head.info == 22) out_.null();
    return head.info >= 20 && head.info <= 22;
  }

  bool text(const CborHead& head) {
    std::string_view bytes;
    if (head.major != Major::text || !take(head.argument, bytes) || !is_utf8(bytes)) return false;
    out_.string(bytes);
    return true;
  }

  bool open() {
    is_too_deep_ = !out_.open();
    return !is_too_deep_;
  }

  bool container(const CborHead& head) {
    if (!open()) return false;
    const bool is_indefinite = head.info == kIndefinite;
    for (uint64_t i = 0; is_indefinite ? !rest_.starts_with('\xFF') : i < head.argument; ++i) {
      CborHead name;
      if (head.major == Major::map && !(read_head(name) && text(name))) return false;
      if (!value()) return false;
    }
    if (is_indefinite) rest_.remove_prefix(1);
    out_.close(head.major == Major::map ? Kind::object : Kind::array);
    return true;
  }

  // The tag's bits are 010fsell: float, signed, little-endian, and the logarithm of the width.
  bool typed_array(uint64_t tag) {
    const bool is_bfloat = tag == kBfloat16Tag;
    if (!is_bfloat && (tag < 64 || tag > 86 || tag == 76 || tag == 83)) return false;
    const bool is_float = is_bfloat || (tag & 16) != 0;
    const size_t width = (is_float ? size_t{2} : size_t{1}) << (tag & 3);
    CborHead head;
    std::string_view bytes;
    if (!read_head(head) || head.major != Major::bytes || !take(head.argument, bytes)) return false;
    if (bytes.size() % width != 0 || !open()) return false;
    const size_t unused_bits = 64 - 8 * width;
    for (; !bytes.empty() && !out_.is_too_large(); bytes.remove_prefix(width)) {
      breath_.work();
      uint64_t bits = packed::load(bytes.data(), width);
      if (!is_bfloat && (tag & 4) == 0) bits = std::byteswap(bits) >> unused_bits;
      if (is_float) {
        const double number =
            is_bfloat ? shortest_half(bits, &bfloat_of) : printed_float_of(bits, width);
        if (!real(number)) return false;
      } else if ((tag & 8) != 0) {
        out_.number(static_cast<int64_t>(bits << unused_bits) >> unused_bits);
      } else {
        out_.unsigned_number(bits);
      }
    }
    out_.close(Kind::array);
    return true;
  }

  std::string_view rest_;
  Builder& out_;
  Breath& breath_;
  bool is_too_deep_ = false;
};

}  // namespace

CborResult parse_cbor(std::string_view bytes, Builder& out, Breath& breath) {
  out.clear();
  return CborParser(bytes, out, breath).parse();
}

}  // namespace quoris::types::json
