#include "search/vector/space.h"

#include <cmath>
#include <cstdint>
#include <limits>
#include <type_traits>

#include "base/simd.h"
#include "search/vector/elements.h"

namespace quoris::search {
namespace {

using FloatLanes [[gnu::vector_size(32)]] = float;
using DoubleLanes [[gnu::vector_size(32)]] = double;
using IntegerLanes [[gnu::vector_size(32)]] = int32_t;
using UnsignedLanes [[gnu::vector_size(32)]] = uint32_t;
using ShortLanes [[gnu::vector_size(16)]] = uint16_t;

// Each format loads `kBytes` of a vector into one register.
struct Float32Format {
  using Lanes = FloatLanes;
  static constexpr size_t kBytes = 32;

  static void load(Lanes& lanes, const char* from) { simd::load(lanes, from); }
};

struct Float64Format {
  using Lanes = DoubleLanes;
  static constexpr size_t kBytes = 32;

  static void load(Lanes& lanes, const char* from) { simd::load(lanes, from); }
};

void load_shorts(UnsignedLanes& lanes, const char* from) {
  ShortLanes shorts{};
  simd::load(shorts, from);
  lanes = __builtin_convertvector(shorts, UnsignedLanes);
}

struct BFloat16Format {
  using Lanes = FloatLanes;
  static constexpr size_t kBytes = 16;

  static void load(Lanes& lanes, const char* from) {
    UnsignedLanes bits{};
    load_shorts(bits, from);
    lanes = reinterpret_cast<Lanes>(bits << 16);
  }
};

struct Float16Format {
  using Lanes = FloatLanes;
  static constexpr size_t kBytes = 16;

  // Subnormal numbers are converted as integers, because arithmetic on them is very slow.
  static void load(Lanes& lanes, const char* from) {
    UnsignedLanes bits{};
    load_shorts(bits, from);
    const auto size = reinterpret_cast<IntegerLanes>(bits & 0x7FFF);
    const IntegerLanes is_subnormal = (size - 0x400) >> 31;
    const IntegerLanes is_special = (0x7BFF - size) >> 31;
    const IntegerLanes normal = ((size << 13) + (112 << 23)) | (is_special & 0x7F800000);
    const auto subnormal =
        reinterpret_cast<IntegerLanes>(__builtin_convertvector(size, Lanes) * 0x1p-24F);
    const auto sign = reinterpret_cast<IntegerLanes>((bits >> 15) << 31);
    lanes = reinterpret_cast<Lanes>(sign | (subnormal & is_subnormal) | (normal & ~is_subnormal));
  }
};

template <class Format, bool IsEuclidean>
[[gnu::always_inline]] inline void add_products(typename Format::Lanes& sum, const char* a,
                                                const char* b) {
  typename Format::Lanes x{};
  typename Format::Lanes y{};
  Format::load(x, a);
  Format::load(y, b);
  if constexpr (IsEuclidean) y = x -= y;
  x *= y;
  sum += x;
}

// Four independent sums hide the latency of an addition.
template <class Format, bool IsEuclidean>
double baseline_kernel(const char* a, const char* b, const char* next, size_t bytes) {
  constexpr size_t kStep = Format::kBytes;
  typename Format::Lanes first{};
  auto second = first;
  auto third = first;
  auto fourth = first;
  size_t at = 0;
  for (; at + 4 * kStep <= bytes; at += 4 * kStep) {
    __builtin_prefetch(next + at, 0, 2);
    __builtin_prefetch(next + at + 2 * kStep, 0, 2);
    add_products<Format, IsEuclidean>(first, a + at, b + at);
    add_products<Format, IsEuclidean>(second, a + at + kStep, b + at + kStep);
    add_products<Format, IsEuclidean>(third, a + at + 2 * kStep, b + at + 2 * kStep);
    add_products<Format, IsEuclidean>(fourth, a + at + 3 * kStep, b + at + 3 * kStep);
  }
  for (; at < bytes; at += kStep) add_products<Format, IsEuclidean>(first, a + at, b + at);
  const auto lanes = (first + second) + (third + fourth);
  auto sum = (lanes[0] + lanes[1]) + (lanes[2] + lanes[3]);
  if constexpr (std::is_same_v<decltype(sum), float>) {
    sum += (lanes[4] + lanes[5]) + (lanes[6] + lanes[7]);
  }
  // With minus infinity, one vector would be the nearest to half of all others.
  if (!std::isfinite(sum)) return std::numeric_limits<double>::infinity();
  return IsEuclidean ? sum : 1 - sum;
}

template <class Format, bool IsEuclidean>
double best_kernel(const char* a, const char* b, const char* next, size_t bytes) {
  return simd::run([&] { return baseline_kernel<Format, IsEuclidean>(a, b, next, bytes); });
}

template <class Format>
auto kernel_of_format(bool is_euclidean, VectorSpace::Instructions instructions) {
  if (instructions == VectorSpace::Instructions::best) {
    return is_euclidean ? &best_kernel<Format, true> : &best_kernel<Format, false>;
  }
  return is_euclidean ? &baseline_kernel<Format, true> : &baseline_kernel<Format, false>;
}

auto kernel_of_type(VectorType type, bool is_euclidean, VectorSpace::Instructions which) {
  if (type == VectorType::float32) return kernel_of_format<Float32Format>(is_euclidean, which);
  if (type == VectorType::float64) return kernel_of_format<Float64Format>(is_euclidean, which);
  if (type == VectorType::float16) return kernel_of_format<Float16Format>(is_euclidean, which);
  return kernel_of_format<BFloat16Format>(is_euclidean, which);
}

}  // namespace

VectorSpace::VectorSpace(const VectorOptions& options, Instructions instructions)
    : type_(options.type),
      is_normalized_(options.metric == VectorMetric::cosine),
      stored_bytes_((size_t{options.dimensions} + 7) / 8 * 8 * element_bytes(type_)),
      kernel_(kernel_of_type(type_, options.metric == VectorMetric::l2, instructions)),
      euclidean_kernel_(kernel_of_type(type_, true, instructions)) {}

std::string VectorSpace::prepare(std::string_view blob) const {
  std::string stored;
  stored.reserve(stored_bytes_);
  const size_t width = element_bytes(type_);
  double squares = 0;
  for (size_t at = 0; is_normalized_ && at < blob.size(); at += width) {
    const double element = read_element(&blob[at], type_);
    squares += element * element;
  }
  if (squares > 0) {
    const double length = std::sqrt(squares);
    for (size_t at = 0; at < blob.size(); at += width) {
      append_element(stored, type_, read_element(&blob[at], type_) / length);
    }
  } else {
    stored = blob;
  }
  stored.resize(stored_bytes_);
  return stored;
}

}  // namespace quoris::search
