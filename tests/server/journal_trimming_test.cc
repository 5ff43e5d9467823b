#include "server/storage/journal_trimming.h"

#include <catch2/catch.hpp>

namespace quoris::server::journal_trimming_test {

constexpr JournalTrimming::Limits kLimits{.backlog = 100, .lag = 50};

void pass_six_seconds(JournalTrimming& trimming) {
  for (int i = 0; i < 6; ++i) trimming.age();
}

TEST_CASE("journal trimming: a reader holds bytes back within a limit, while it reads",
          "[server]") {
  JournalTrimming trimming;
  CHECK(trimming.keep_from(90, kLimits) == 0);
  pass_six_seconds(trimming);
  CHECK(trimming.keep_from(1'000, kLimits) == 900);
  trimming.note_read(950);
  CHECK(trimming.keep_from(1'080, kLimits) == 950);
  CHECK(trimming.keep_from(2'000, kLimits) == 1'850);
  pass_six_seconds(trimming);
  CHECK(trimming.keep_from(2'000, kLimits) == 1'900);
}

TEST_CASE("journal trimming: a reader may be three large writes behind", "[server]") {
  JournalTrimming trimming;
  trimming.note_read(0);
  for (uint64_t end = 1'000; end <= 4'000; end += 1'000) {
    trimming.note_append(1'000, end, kLimits);
    CHECK(trimming.keep_from(end, kLimits) == (end < 4'000 ? 0 : 850));
  }
  pass_six_seconds(trimming);
  CHECK(trimming.keep_from(4'100, kLimits) == 4'000);
  trimming.note_read(4'100);
  CHECK(trimming.keep_from(5'000, kLimits) == 4'850);
}

TEST_CASE("journal trimming: the fastest disk sets the pace, unless it is stuck", "[server]") {
  JournalTrimming trimming;
  CHECK_FALSE(trimming.is_storing(0));
  trimming.note_stored(990, 1'000, 0);
  trimming.note_stored(900, 1'000, 0);
  CHECK_FALSE(trimming.is_ahead_of_disks(1'010, kLimits));
  CHECK(trimming.is_ahead_of_disks(1'050, kLimits));
  // Reading the same bytes again is no progress.
  trimming.note_stored(990, 1'050, 1'500'000);
  CHECK(trimming.is_storing(1'999'999));
  CHECK_FALSE(trimming.is_storing(2'000'000));
}

TEST_CASE("journal trimming: writers go on while a returning disk catches up", "[server]") {
  JournalTrimming trimming;
  trimming.note_stored(860, 1'000, 0);
  CHECK(trimming.is_ahead_of_disks(1'001, kLimits));
  trimming.note_stored(900, 1'001, 1);
  CHECK_FALSE(trimming.is_ahead_of_disks(1'020, kLimits));
  CHECK(trimming.is_ahead_of_disks(1'021, kLimits));
}

}  // namespace quoris::server::journal_trimming_test
