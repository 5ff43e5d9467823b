#include "search/vector/space.h"

#include <bit>
#include <catch2/catch.hpp>
#include <cmath>
#include <limits>

#include "base/hash.h"
#include "search/vector/elements.h"

namespace quoris::search {
namespace {

constexpr auto kAllVectorTypes = {VectorType::float32, VectorType::float64, VectorType::float16,
                                  VectorType::bfloat16};

VectorOptions space_options(VectorType type, VectorMetric metric, uint32_t dimensions) {
  VectorOptions options;
  options.type = type;
  options.metric = metric;
  options.dimensions = dimensions;
  return options;
}

std::string drawn_elements(const VectorOptions& options, uint64_t seed) {
  std::string blob;
  for (size_t i = 0; i < options.dimensions; ++i) {
    const auto number = static_cast<double>(mix_bits(seed + i) % 2001);
    append_element(blob, options.type, number / 1000 - 1);
  }
  return blob;
}

double distance_by_definition(const VectorOptions& options, std::string_view a,
                              std::string_view b) {
  double aa = 0;
  double ab = 0;
  double bb = 0;
  for (size_t at = 0; at < a.size(); at += element_bytes(options.type)) {
    const double x = read_element(&a[at], options.type);
    const double y = read_element(&b[at], options.type);
    aa += x * x;
    ab += x * y;
    bb += y * y;
  }
  if (options.metric == VectorMetric::l2) return aa - 2 * ab + bb;
  return options.metric == VectorMetric::cosine ? 1 - ab / std::sqrt(aa * bb) : 1 - ab;
}

TEST_CASE("vector space: distances are right, and have the same bits everywhere", "[search]") {
  uint64_t digest = 0;
  for (const VectorType type : kAllVectorTypes) {
    for (const VectorMetric metric : {VectorMetric::l2, VectorMetric::ip, VectorMetric::cosine}) {
      for (const uint32_t dimensions : {1U, 7U, 8U, 31U, 32U, 33U, 100U, 1536U}) {
        const VectorOptions options = space_options(type, metric, dimensions);
        const VectorSpace best(options);
        const VectorSpace baseline(options, VectorSpace::Instructions::baseline);
        const std::string a = drawn_elements(options, 10'000);
        const std::string b = drawn_elements(options, 20'000);
        const double distance = best.distance(best.prepare(a).data(), best.prepare(b).data());
        const bool is_rounded = metric == VectorMetric::cosine && element_bytes(type) == 2;
        CHECK(distance ==
              Approx(distance_by_definition(options, a, b)).margin(is_rounded ? 1e-2 : 1e-5));
        CHECK(distance == baseline.distance(best.prepare(a).data(), best.prepare(b).data()));
        digest = mix_bits(digest + std::bit_cast<uint64_t>(distance));
      }
    }
  }
  CHECK(digest == 0xE33B0E31A530C5FFU);
}

TEST_CASE("vector space: every 16-bit float is read and written exactly", "[search]") {
  const VectorType type = GENERATE(VectorType::float16, VectorType::bfloat16);
  const VectorSpace space(space_options(type, VectorMetric::l2, 1));
  const std::string zero(space.stored_bytes(), '\0');
  for (uint32_t bits = 0; bits <= 0xFFFF; ++bits) {
    const std::string blob{static_cast<char>(bits), static_cast<char>(bits >> 8)};
    const auto number = static_cast<float>(read_element(blob.data(), type));
    const double distance = space.distance(space.prepare(blob).data(), zero.data());
    std::string again;
    append_element(again, type, number);
    const bool is_right =
        std::isnan(number) ? std::isinf(distance) : again == blob && distance == number * number;
    if (!is_right) FAIL(bits);
  }
}

TEST_CASE("vector space: numbers round to the nearest element, and ties to even", "[search]") {
  const auto rounded = [](VectorType type, double number) {
    std::string blob;
    append_element(blob, type, number);
    return read_element(blob.data(), type);
  };
  CHECK(rounded(VectorType::float16, 2049) == 2048);
  CHECK(rounded(VectorType::float16, -2051) == -2052);
  CHECK(rounded(VectorType::float16, 65519) == 65504);
  CHECK(rounded(VectorType::float16, 0x1.8p-24) == 0x1p-23);
  CHECK(std::isinf(rounded(VectorType::float16, 65520)));
  CHECK(rounded(VectorType::bfloat16, 257) == 256);
  CHECK(rounded(VectorType::bfloat16, 259) == 260);
}

TEST_CASE("vector space: a zero vector has the cosine distance 1", "[search]") {
  const VectorSpace space(space_options(VectorType::float32, VectorMetric::cosine, 2));
  const std::string zero = space.prepare(std::string(8, '\0'));
  CHECK(space.distance(zero.data(), zero.data()) == 1);
}

}  // namespace
}  // namespace quoris::search
