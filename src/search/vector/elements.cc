#include "search/vector/elements.h"

#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <limits>

namespace quoris::search {
namespace {

static_assert(std::endian::native == std::endian::little);
static_assert(std::numeric_limits<float>::is_iec559);

template <class Number>
Number load_element(const char* at) {
  Number number = 0;
  std::memcpy(&number, at, sizeof number);
  return number;
}

template <class Number>
void store_element(std::string& blob, Number number) {
  blob.append(reinterpret_cast<const char*>(&number), sizeof number);
}

// Drops the low bits, and rounds a tie to even.
uint32_t round_off_bits(uint32_t bits, int count) {
  return (bits + (1U << (count - 1)) - 1 + ((bits >> count) & 1)) >> count;
}

uint16_t to_bfloat16(float number) {
  if (std::isnan(number)) return 0x7FC0;
  return static_cast<uint16_t>(round_off_bits(std::bit_cast<uint32_t>(number), 16));
}

uint16_t to_float16(float number) {
  if (std::isnan(number)) return 0x7E00;
  const float size = std::fabs(number);
  uint32_t bits = 0x7C00;
  if (size < 0x1p-14F) {
    bits = static_cast<uint32_t>(std::nearbyint(size * 0x1p24F));
  } else if (size < 0x1p16F) {
    bits = round_off_bits(std::bit_cast<uint32_t>(size * 0x1p-112F), 13);
  }
  return static_cast<uint16_t>(std::signbit(number) ? bits | 0x8000 : bits);
}

float from_float16(uint32_t bits) {
  const uint32_t shifted = (bits & 0x7FFF) << 13;
  const float size = (bits & 0x7C00) == 0x7C00 ? std::bit_cast<float>(shifted | 0x7F800000)
                                               : std::bit_cast<float>(shifted) * 0x1p112F;
  return (bits & 0x8000) != 0 ? -size : size;
}

}  // namespace

size_t element_bytes(VectorType type) {
  if (type == VectorType::float64) return 8;
  return type == VectorType::float32 ? 4 : 2;
}

size_t blob_bytes(const VectorOptions& options) {
  return options.dimensions * element_bytes(options.type);
}

double read_element(const char* at, VectorType type) {
  if (type == VectorType::float32) return load_element<float>(at);
  if (type == VectorType::float64) return load_element<double>(at);
  const uint32_t bits = load_element<uint16_t>(at);
  return type == VectorType::float16 ? from_float16(bits) : std::bit_cast<float>(bits << 16);
}

void append_element(std::string& blob, VectorType type, double number) {
  if (type == VectorType::float64) return store_element(blob, number);
  const auto single = static_cast<float>(number);
  if (type == VectorType::float32) return store_element(blob, single);
  store_element(blob, type == VectorType::float16 ? to_float16(single) : to_bfloat16(single));
}

}  // namespace quoris::search
