// HotKeys: the most used keys of the last minute.
//
// Always on. It looks at one request in some, more of them the fewer there are: all up to
// kNotesPerSecond, and no more than that many afterwards, so that it takes less than a hundredth of
// a core. The gaps between them are drawn, so that no loop of a client falls into step with them.
// A request counts where it runs: in a cluster at the primary of its keys.
//
// The minute is made of kSpans sketches (space_saving.h) of kSpanMs each; the oldest is dropped
// when another one begins. So what is told is of the last 50 to 60 seconds.
// Pure: time comes in as an argument, in milliseconds of a clock that never goes back.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/xoshiro.h"
#include "server/stats/space_saving.h"

namespace quoris::server {

// At most `count` keys of `uses`, the most used first. What is told of a key in several places is
// added up.
[[nodiscard]] std::vector<KeyUse> most_used(std::vector<KeyUse> uses, size_t count);

class HotKeys {
 public:
  static constexpr uint64_t kSpanMs = 10'000;
  static constexpr size_t kSpans = 6;
  // More: rates are closer to the truth. Each costs about half a microsecond.
  static constexpr uint64_t kNotesPerSecond = 4'000;
  // The first ones of a request count. More: a DEL of a million keys would take twice as long.
  static constexpr size_t kKeysOfRequest = 100;

  // The request that runs now is one to look at. Asked once for each.
  [[nodiscard]] bool is_due() { return --left_ == 0; }

  // Behind is_due(): draws the next request to look at.
  void draw();
  // One of its keys.
  void note(std::string_view key, bool is_write, uint64_t now_ms);

  // Called some times a second: follows the number of requests.
  void tick(uint64_t now_ms);

  // At most `count` keys, the most used first, with their requests in a minute (estimated).
  [[nodiscard]] std::vector<KeyUse> hottest(uint64_t now_ms, size_t count) const;

 private:
  struct Span {
    uint64_t number = 0;  // since the clock's start
    SpaceSaving keys;
  };

  void draw_next();

  std::array<Span, kSpans> spans_;
  XoshiroState random_ = {1, 2, 3, 4};
  uint64_t gap_ = 1;       // one request in so many is looked at
  uint64_t left_ = 1;      // until the next one
  uint64_t drawn_ = 1;     // the gap when that was drawn
  uint64_t weight_ = 1;    // requests that the one which is looked at stands for
  uint64_t began_ms_ = 0;  // the first tick
  // Since the last tick:
  uint64_t ticked_ms_ = 0;
  uint64_t notes_ = 0;
  uint64_t noted_ = 0;  // keys that these stand for
};

}  // namespace quoris::server
