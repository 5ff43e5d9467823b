#include "search/aggregate/exact_sum.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "base/field_codec.h"

namespace quoris::search {
namespace {

constexpr size_t kSumDigitBits = 24;
constexpr uint64_t kSumDigitMask = (uint64_t{1} << kSumDigitBits) - 1;
constexpr int kSumUnitExponent = -1074;
constexpr size_t kSumDigitsMax = 88;  // a finite double is below 2^2098 units

}  // namespace

void ExactSum::add(double number) {
  const double sum = head_ + number;
  const bool is_exact = sum - head_ == number && sum - number == head_;
  if (is_exact || !std::isfinite(number) || !std::isfinite(head_)) {
    head_ = sum;
  } else {
    wide().add(number);
  }
}

double ExactSum::value() const {
  if (wide_ == nullptr || !std::isfinite(head_)) return head_;
  Wide total = *wide_;
  total.add(head_);
  if (!total.carry()) return total.round();
  for (int64_t& digit : total.digits) digit = -digit;
  total.carry();
  return -total.round();
}

void ExactSum::encode(std::string& out) const {
  // The last bytes of a round number are zero, so its varint is short when they come first.
  append_fields(out, std::byteswap(std::bit_cast<uint64_t>(head_)));
  if (wide_ == nullptr) return append_fields(out, std::vector<int64_t>());
  append_fields(out, wide_->digits);
  append_fields(out, wide_->first);
}

bool ExactSum::add_encoded(FieldReader& reader) {
  uint64_t bits = 0;
  std::vector<int64_t> digits;
  uint8_t first = 0;
  if (!reader.get(bits) || !reader.get(digits) || (!digits.empty() && !reader.get(first)) ||
      first + digits.size() > kSumDigitsMax) {
    return false;
  }
  add(std::bit_cast<double>(std::byteswap(bits)));
  for (size_t i = 0; i < digits.size(); ++i) wide().add_digit(first + i, digits[i]);
  return true;
}

ExactSum::Wide& ExactSum::wide() {
  if (wide_ == nullptr) wide_ = std::make_unique<Wide>();
  return *wide_;
}

void ExactSum::Wide::add(double number) {
  constexpr uint64_t kImplicitBit = uint64_t{1} << 52;
  const auto bits = std::bit_cast<uint64_t>(std::abs(number));
  // Subnormal numbers have the scale of exponent 1.
  const uint64_t scale = std::max<uint64_t>(bits / kImplicitBit, 1) - 1;
  uint64_t rest = bits - scale * kImplicitBit;
  size_t shift = scale % kSumDigitBits;
  for (size_t position = scale / kSumDigitBits; rest != 0; ++position, shift = 0) {
    const auto digit = static_cast<int64_t>((rest << shift) & kSumDigitMask);
    add_digit(position, number < 0 ? -digit : digit);
    rest >>= kSumDigitBits - shift;
  }
}

void ExactSum::Wide::add_digit(size_t position, int64_t amount) {
  if (digits.empty()) first = position;
  if (position < first) {
    digits.insert(digits.begin(), first - position, 0);
    first = position;
  }
  if (position - first >= digits.size()) digits.resize(position - first + 1);
  // Only a damaged encoding can make it wrap around.
  int64_t& digit = digits[position - first];
  digit = static_cast<int64_t>(static_cast<uint64_t>(digit) + static_cast<uint64_t>(amount));
}

bool ExactSum::Wide::carry() {
  digits.resize(digits.size() + 2);
  for (size_t i = 0; i + 1 < digits.size(); ++i) {
    add_digit(first + i + 1, digits[i] >> kSumDigitBits);
    digits[i] &= static_cast<int64_t>(kSumDigitMask);
  }
  return digits.back() < 0;
}

// Takes the leading 64 bits, and sets the last if any later one is set. The conversion then rounds.
double ExactSum::Wide::round() const {
  uint64_t leading = 0;
  size_t scale = (first + digits.size()) * kSumDigitBits;
  for (size_t i = digits.size(); i > 0; --i) {
    const auto digit = static_cast<uint64_t>(digits[i - 1]);
    const size_t taken = std::min(kSumDigitBits, static_cast<size_t>(std::countl_zero(leading)));
    leading = (leading << taken) | (digit >> (kSumDigitBits - taken));
    if ((digit & (kSumDigitMask >> taken)) != 0) leading |= 1;
    scale -= taken;
  }
  return std::ldexp(static_cast<double>(leading), static_cast<int>(scale) + kSumUnitExponent);
}

}  // namespace quoris::search
