// Bits of strings against the plain way to look at them one by one.
#include "command/bitmaps/bits.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "tests/command/data_bench.h"

namespace quoris::command::bits_test {
namespace {

using testing::TestRng;

bool bit_of(std::string_view bytes, uint64_t at) {
  if (at / 8 >= bytes.size()) return false;
  return (static_cast<uint8_t>(bytes[at / 8]) >> (7 - at % 8) & 1) != 0;
}

// Long stretches of equal bytes, as bitmaps have them.
std::string random_bytes(TestRng& rng) {
  std::string bytes;
  while (bytes.size() < 40) {
    const auto byte = static_cast<char>(rng.below(3) == 0 ? rng.below(256) : rng.below(2) * 255);
    bytes.append(1 + rng.below(12), byte);
  }
  bytes.resize(1 + rng.below(bytes.size()));
  return bytes;
}

TEST_CASE("bits: counts and searches agree with a look at each bit", "[command]") {
  TestRng rng(7);
  for (int round = 0; round < 2'000; ++round) {
    const std::string bytes = random_bytes(rng);
    const uint64_t total = bytes.size() * 8;
    const uint64_t first = rng.below(total);
    const BitRange range{first, first + rng.below(total - first)};
    const bool is_set = rng.below(2) == 0;
    size_t count = 0;
    std::optional<uint64_t> found;
    for (uint64_t at = range.first; at <= range.last; ++at) {
      if (bit_of(bytes, at)) ++count;
      if (!found && bit_of(bytes, at) == is_set) found = at;
    }
    REQUIRE(count_bits(bytes, range) == count);
    REQUIRE(find_bit(bytes, is_set, range) == found);
  }
}

TEST_CASE("bits: what is written is read again, and its neighbours stay", "[command]") {
  TestRng rng(8);
  for (int round = 0; round < 2'000; ++round) {
    std::string bytes = random_bytes(rng);
    const auto width = static_cast<unsigned>(1 + rng.below(64));
    bytes.resize(bytes.size() + 8);
    const uint64_t offset = rng.below(bytes.size() * 8 - width + 1);
    const uint64_t value = rng.below(~uint64_t{0}) >> (64 - width);
    const std::string before = bytes;
    const std::string changed = bytes_with_bits(bytes, offset, width, value);
    bytes.replace(offset / 8, changed.size(), changed);
    REQUIRE(bytes.size() == before.size());
    REQUIRE(read_bits(bytes, offset, width) == value);
    for (uint64_t at = 0; at < bytes.size() * 8; ++at) {
      if (at >= offset && at < offset + width) continue;
      REQUIRE(bit_of(bytes, at) == bit_of(before, at));
    }
  }
}

TEST_CASE("bits: long strings are counted and searched at every length", "[command]") {
  TestRng rng(11);
  std::string bytes;
  size_t expected = 0;
  for (size_t size = 1; size <= 1'100; ++size) {
    bytes += static_cast<char>(rng.below(256));
    for (uint64_t at = size * 8 - 8; at < size * 8; ++at) expected += bit_of(bytes, at) ? 1U : 0U;
    REQUIRE(count_bits(bytes) == expected);
    for (const bool is_set : {false, true}) {
      std::string same(size + 600, is_set ? '\0' : '\xFF');
      same[size] = static_cast<char>(~same[size]);
      REQUIRE(find_bit(same, is_set, {0, same.size() * 8 - 1}).value_or(0) == size * 8);
      REQUIRE_FALSE(find_bit(same, is_set, {0, size * 8 - 1}).has_value());
    }
  }
}

TEST_CASE("bits: strings of different lengths combine with zeros behind the shorter", "[command]") {
  TestRng rng(9);
  for (int round = 0; round < 500; ++round) {
    const std::string a = random_bytes(rng);
    const std::string b = random_bytes(rng);
    const std::string_view sources[] = {a, b};
    const std::string all = combine_bits(BitOperation::all_of, sources);
    const std::string any = combine_bits(BitOperation::any_of, sources);
    const std::string odd = combine_bits(BitOperation::odd_of, sources);
    const std::string none = combine_bits(BitOperation::none_of, {sources, 1});
    REQUIRE(all.size() == std::max(a.size(), b.size()));
    REQUIRE(none.size() == a.size());
    for (uint64_t at = 0; at < all.size() * 8; ++at) {
      REQUIRE(bit_of(all, at) == (bit_of(a, at) && bit_of(b, at)));
      REQUIRE(bit_of(any, at) == (bit_of(a, at) || bit_of(b, at)));
      REQUIRE(bit_of(odd, at) == (bit_of(a, at) != bit_of(b, at)));
      if (at < a.size() * 8) REQUIRE(bit_of(none, at) == !bit_of(a, at));
    }
  }
}

TEST_CASE("bits: DIFF, DIFF1, ANDOR and ONE of three strings of different lengths", "[command]") {
  TestRng rng(10);
  for (int round = 0; round < 200; ++round) {
    const std::string texts[] = {random_bytes(rng), random_bytes(rng), random_bytes(rng)};
    const std::string_view sources[] = {texts[0], texts[1], texts[2]};
    const std::string diff = combine_bits(BitOperation::first_only, sources);
    const std::string diff1 = combine_bits(BitOperation::others_only, sources);
    const std::string andor = combine_bits(BitOperation::first_and_other, sources);
    const std::string one = combine_bits(BitOperation::one_of, sources);
    const size_t longest = std::max({texts[0].size(), texts[1].size(), texts[2].size()});
    for (const std::string& result : {diff, diff1, andor, one}) REQUIRE(result.size() == longest);
    for (uint64_t at = 0; at < longest * 8; ++at) {
      const bool first = bit_of(texts[0], at);
      const int others = int{bit_of(texts[1], at)} + int{bit_of(texts[2], at)};
      REQUIRE(bit_of(diff, at) == (first && others == 0));
      REQUIRE(bit_of(diff1, at) == (!first && others > 0));
      REQUIRE(bit_of(andor, at) == (first && others > 0));
      REQUIRE(bit_of(one, at) == (int{first} + others == 1));
    }
  }
}

}  // namespace
}  // namespace quoris::command::bits_test
