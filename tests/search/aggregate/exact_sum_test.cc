#include "search/aggregate/exact_sum.h"

#include <algorithm>
#include <bit>
#include <catch2/catch.hpp>
#include <cmath>
#include <limits>
#include <random>

#include "base/field_codec.h"

namespace quoris::search {
namespace {

// Every other number travels in an encoded sum.
double exact_sum_of(const std::vector<double>& numbers) {
  ExactSum sum;
  ExactSum other;
  for (size_t i = 0; i < numbers.size(); ++i) (i % 2 == 0 ? sum : other).add(numbers[i]);
  std::string bytes;
  other.encode(bytes);
  FieldReader reader(bytes);
  REQUIRE((sum.add_encoded(reader) && reader.at_end()));
  return sum.value();
}

TEST_CASE("exact sum: it rounds once, and only its result can overflow", "[search]") {
  using Limits = std::numeric_limits<double>;
  CHECK(exact_sum_of(std::vector(10, 0.1)) == 1);
  CHECK(exact_sum_of({0x1p53, 1}) == 0x1p53);
  CHECK(exact_sum_of({0x1p53, 1, Limits::denorm_min()}) == 0x1p53 + 2);
  CHECK(exact_sum_of({1, -Limits::denorm_min(), -1, 1, 0, -1}) == -Limits::denorm_min());
  CHECK(exact_sum_of({Limits::max(), -Limits::max(), Limits::max()}) == Limits::max());
  CHECK(exact_sum_of({Limits::max(), Limits::max()}) == Limits::infinity());
  CHECK(exact_sum_of({Limits::max(), -Limits::infinity(), Limits::max()}) == -Limits::infinity());
  CHECK(std::isnan(exact_sum_of({Limits::infinity(), -Limits::infinity(), 1})));
}

TEST_CASE("exact sum: numbers of any size cancel in any order", "[search]") {
  std::mt19937_64 random(1);
  const auto draw = [&] {
    const auto number = std::bit_cast<double>(random());
    return std::isfinite(number) ? number : 0;
  };
  for (int round = 0; round < 1000; ++round) {
    const double first = draw();
    const double second = first / static_cast<double>(random() % 1000 + 1);
    std::vector<double> numbers{first, -second};
    for (int i = 0; i < 5; ++i) {
      numbers.push_back(draw());
      numbers.push_back(-numbers.back());
    }
    std::shuffle(numbers.begin(), numbers.end(), random);
    CHECK(exact_sum_of(numbers) == first - second);
  }
}

}  // namespace
}  // namespace quoris::search
