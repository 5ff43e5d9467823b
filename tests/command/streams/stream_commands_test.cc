// Stream commands: how those that wait are run again. The oracle's replies are in redis-tests.
#include <string>
#include <vector>

#include "tests/command/data_bench.h"

namespace quoris::command::stream_commands_test {
namespace {

using testing::Bench;
using Words = std::vector<std::string>;

struct Waits final : Blocker {
  void wait(const WaitRequest& request) override {
    keys.assign(request.keys.begin(), request.keys.end());
    again.assign(request.again.begin(), request.again.end());
    behind.assign(request.behind_keys.begin(), request.behind_keys.end());
    type = request.type;
    timeout_ms = request.timeout_ms;
    ++count;
  }

  [[nodiscard]] bool runs_again() const override { return count > 0; }

  // The request as it comes again for the key at `index`.
  [[nodiscard]] Words request_for(size_t index) const {
    Words words = again;
    words.push_back(keys[index]);
    words.push_back(behind[index]);
    return words;
  }

  Words keys;
  Words again;
  Words behind;
  store::Type type = store::Type::string;
  int64_t timeout_ms = -1;
  size_t count = 0;
};

TEST_CASE("streams: XREAD comes again with the ids that it had when it began to wait",
          "[command]") {
  Bench bench;
  Waits waits;
  bench("XADD s 5-1 a b");
  bench.blocker = &waits;
  CHECK(bench("XREAD BLOCK 70 STREAMS s none t $ $ 3").empty());
  CHECK(waits.keys == Words{"s", "none", "t"});
  CHECK(waits.behind == Words{"5-1", "0-0", "3-0"});
  CHECK(waits.type == store::Type::stream);
  CHECK(waits.timeout_ms == 70);
  bench("XADD s 5-2 c d");
  CHECK(bench.run(waits.request_for(0)) == "*1 *2 $1 s *1 *2 $3 5-2 *2 $1 c $1 d");
  CHECK(bench.run(waits.request_for(1)).empty());
  bench("SET t x");
  CHECK(bench.run(waits.request_for(2)).empty());
  CHECK(waits.count == 3);
}

TEST_CASE("streams: XREADGROUP that waited is told what has gone", "[command]") {
  Bench bench;
  Waits waits;
  bench("XGROUP CREATE s g $ MKSTREAM");
  bench.blocker = &waits;
  CHECK(bench("XREADGROUP GROUP g ann COUNT 2 NOACK BLOCK 0 STREAMS s >").empty());
  CHECK(waits.behind == Words{">"});
  CHECK(waits.timeout_ms == 0);
  const Words again = waits.request_for(0);
  CHECK(bench.run(again).empty());
  bench("XGROUP DESTROY s g");
  CHECK(bench.run(again).starts_with("-NOGROUP No such key"));
  bench("SET s x");
  CHECK(bench.run(again).starts_with("-WRONGTYPE"));
  bench("DEL s");
  CHECK(bench.run(again).starts_with("-NOGROUP No such key"));
  bench.blocker = nullptr;
  CHECK(bench.run(again).starts_with("-NOGROUP No such key"));
}

}  // namespace
}  // namespace quoris::command::stream_commands_test
