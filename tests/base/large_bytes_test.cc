#include "base/large_bytes.h"

#include <catch2/catch.hpp>
#include <string>
#include <utility>

#include "base/byte_chain.h"
#include "base/text.h"

namespace quoris::large_bytes_test {

struct CountingBreather final : Breather {
  CountingBreather() { set_copy_breather(this); }

  ~CountingBreather() override { set_copy_breather(nullptr); }

  void breathe() override { ++count; }

  size_t count = 0;
};

TEST_CASE("large bytes: a long match lets others run, and a short one does not", "[base]") {
  CountingBreather breather;
  CHECK(glob_match("user:*:name", "user:1234:name"));
  CHECK(breather.count == 0);
  CHECK_FALSE(glob_match('*' + std::string(500, 'a') + 'b', std::string(1'500, 'a')));
  CHECK(breather.count > 100);
}

TEST_CASE("large bytes: a long copy lets others run after each slice", "[base]") {
  std::string value;
  for (const char letter : {'a', 'b', 'c'}) value.append(kCopySliceBytes + 7, letter);
  CountingBreather breather;
  ByteChain chain;
  chain.append(value);
  CHECK(std::exchange(breather.count, 0) == 3);
  std::string copy = "head";
  chain.copy_to(copy);
  CHECK(breather.count >= 3);
  CHECK((copy == "head" + value));
}

}  // namespace quoris::large_bytes_test
