// Which changes belong to a moment: times, stops, the proof, and the choice of a flush.
#include "tools/restore/moment.h"

#include <array>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "base/field_codec.h"
#include "store/write/split.h"
#include "tests/fails_with.h"
#include "tools/restore/flush_choice.h"
#include "tools/restore/lineage.h"

namespace quoris::tools::restore {

namespace {

constexpr int64_t kStartMs = 1'800'000'000'000;

store::Version version_at(int64_t ms) {
  return store::VersionClock(NodeNumber{0}).next(kStartMs + ms);
}

// Logs one write at each of the clock's times, and returns what a restore until `until_ms` sees.
struct StandaloneLog {
  StandaloneLog(const std::vector<int64_t>& times_ms, int64_t until_ms, int64_t ceiling_ms = 0) {
    TimelineScanner scanner({.others = {.time_ms = kStartMs + until_ms}});
    persistence::TimeMarker marker;
    store::VersionClock versions(NodeNumber{0});
    versions.observe(version_at(ceiling_ms));
    std::vector<uint64_t> numbers;
    uint64_t batches = 0;
    for (const int64_t ms : times_ms) {
      const store::Mutation write{.version = versions.next(kStartMs + ms), .key = "", .value = ""};
      if (const auto mark = marker.next(kStartMs + ms, versions.last())) {
        scanner.on_batch({&*mark, 1}, false);
        ++batches;
      }
      scanner.on_batch({&write, 1}, false);
      numbers.push_back(batches++);
    }
    timeline = scanner.finish();
    included = std::ranges::lower_bound(numbers, timeline.stops.others) - numbers.begin();
  }

  Timeline timeline;
  ptrdiff_t included = 0;
};

data::ReplicaState state_at(uint64_t epoch, uint64_t count, std::vector<data::PastEpoch> past) {
  return {.position = {.synced = Epoch{epoch}, .count = count},
          .completeness = data::Completeness::complete,
          .claim = {},
          .past = std::move(past)};
}

FlushPart part_at(uint16_t partition, int64_t ms) {
  return {.partition = PartitionIndex{partition},
          .id = version_at(ms),
          .version = version_at(ms),
          .time_ms = kStartMs + ms,
          .databases = {DbIndex{0}}};
}

}  // namespace

TEST_CASE("moment: a time is Unix seconds or has a zone", "[restore]") {
  for (const char* text :
       {"1772368205.25", "1772368205250", "20260301T123005.25Z", "2026-03-01 12:30:05,250 UTC",
        "2026-03-01T12:30:05.250Z", "2026-03-01 12:30:05.2509 UTC", "2026-03-01T13:30:05.25+01:00",
        "2026-03-01T07:00:05.25-05:30"}) {
    CHECK(parse_time(text, kStartMs) == 1'772'368'205'250);
  }
  CHECK(format_time(1'772'368'205'050) == "2026-03-01T12:30:05.050Z");
  for (const char* text :
       {"", ".5", "-1", "1.", "177236820525", "20260301T123005", "1M ago", "2026-03-01T12:30:05",
        "2026-03-01", "2026-02-30T12:30:05Z", "2026-03-01T24:00:00Z", "1969-03-01T12:30:05Z"}) {
    CHECK_FALSE(parse_time(text, kStartMs));
  }
}

TEST_CASE("moment: a duration that may mean months is refused", "[restore]") {
  CHECK_FALSE(parse_duration("1M"));
  CHECK(parse_duration("1m") == 60'000);
  CHECK(parse_duration("2 Minutes") == 120'000);
}

TEST_CASE("moment: a time is read as people and programs write it", "[restore]") {
  constexpr int64_t kWantedMs = 1'614'601'800'000;  // 2021-03-01T12:30:00Z
  constexpr int64_t kNowMs = kWantedMs + 5'407'000;
  for (const char* text :
       {"2021-03-01 13:30:00 +0100", "2021-03-01T13:30+01", "2021-03-01 13:30 +01",
        "20210301T123000Z", "20210301T133000+01:00", "2021-02-28 23:30 -13",
        "Mon Mar  1 12:30:00 UTC 2021", "Mon Mar 1 01:30:00 PM +01 2021",
        "Mon Mar 1 13:30:00 2021 +0100", "Mon, 01 Mar 2021 12:30:00 GMT",
        "Mon 2021-03-01 12:30:00 UTC", "12:30 UTC", "12:30 PM UTC", "1:30pm +01",
        "today 7:00 -05:30", "12:30 am +12", "yesterday 11:30 pm +11", "@1614601800"}) {
    CAPTURE(text);
    CHECK(is_time(text));
    CHECK(parse_time(text, kNowMs) == kWantedMs);
  }
  CHECK(parse_time("2024-02-29 0:00 UTC", kNowMs) == 1'709'164'800'000);
}

TEST_CASE("moment: an age counts back from now", "[restore]") {
  for (const char* text :
       {"90 minutes ago", "1h30m ago", "1.5 hours ago", "an hour and 30 min ago", "-5400s"}) {
    CAPTURE(text);
    CHECK(is_time(text));
    CHECK(parse_time(text, kStartMs) == kStartMs - 5'400'000);
  }
  for (const char* text : {"10 minutes", "10 ago", " ago", "1 month ago", "5 ms ago",
                           "99999999999999999999 days ago"}) {
    CAPTURE(text);
    CHECK_FALSE(is_time(text));
  }
}

TEST_CASE("moment: a time that is impossible, incomplete or ambiguous is refused", "[restore]") {
  const auto refuses = [](std::initializer_list<const char*> texts) {
    for (const char* text : texts) {
      CAPTURE(text);
      CHECK_FALSE(is_time(text));
    }
  };
  refuses({"2021-02-29 12:30 UTC", "2021-04-31 12:30 UTC", "2021-13-01 12:30 UTC", "12:60 UTC",
           "12:30:60 UTC", "13:30 pm UTC", "0:30 am UTC", "Tue 2021-03-01 12:30 UTC"});
  refuses({"12:3 UTC", "12:30:5 UTC", "20210301T12305Z", "2021-03-112:30Z", "21-03-01 12:30 UTC",
           "Mon, 01 Mar 21 12:30 UTC", "Mon Mar 1 12:30 UTC 21", "Mon Mar 1 12:30 UTC",
           "03/01/2021 12:30 UTC", "monday 12:30 UTC", "yesterday 2021-03-01 12:30 UTC"});
  refuses({"12:30", "12:30 CST", "12:30 NZST", "12:30 UTC+1", "12:30 +01 UTC", "12:30 +01 +02",
           "12:30 +130", "12:30 +24", "12:30 +01:60", "12:30 +01:", "12:30 +01:00:30"});
  refuses({"12:30.5 UTC", "12:30:05. UTC", "12:30:05.1.2 UTC", "12:30 +01 ago", "12:30 UTC 5",
           "12:30 UTC yesterday", "2021-03-01T12:30:05Zx", "Mon Mar 1 12:30 UTC 20210"});
}

TEST_CASE("moment: the clock counts while versions are ahead of it", "[restore]") {
  const std::vector<int64_t> times = {100, 200, 4'999, 5'000, 7'000};
  for (size_t i = 0; i < times.size(); ++i) {
    const StandaloneLog log(times, times[i], 5'000);
    CHECK(log.included == static_cast<ptrdiff_t>(i) + 1);
    CHECK_FALSE(log.timeline.is_clock_set_back);
    CHECK(StandaloneLog(times, times[i] - 1, 5'000).included == static_cast<ptrdiff_t>(i));
  }
}

TEST_CASE("moment: a time that the clock has passed twice is ambiguous", "[restore]") {
  const std::vector<int64_t> times = {100, 90'000'000, 300, 400};
  CHECK(StandaloneLog(times, 350).timeline.is_clock_set_back);
  CHECK_FALSE(StandaloneLog(times, 200).timeline.is_clock_set_back);
  CHECK(StandaloneLog(times, 200).included == 1);
}

TEST_CASE("moment: a replica is up to date if its next surviving change is late", "[restore]") {
  // Epoch 1 survived up to change 5. Its deposed primary went on to change 7.
  const data::ReplicaState deposed = state_at(1, 7, {{}});
  const data::ReplicaState last = state_at(2, 9, {{}, {.epoch = Epoch{1}, .end = 5}});
  std::array<Timeline, 2> logs;
  logs[0].replicas = {{.states = {{Epoch{1}, deposed}},
                       .late_changes = {{Epoch{1}, {.first = 7, .last = 7}}},
                       .late_prepares = {}}};
  logs[1].replicas = {{.states = {{Epoch{2}, last}},
                       .late_changes = {{Epoch{2}, {.first = 8, .last = 9}}},
                       .late_prepares = {}}};
  const Lineage lineage(logs, 0);
  CHECK(lineage.is_up_to_date(last));
  CHECK(lineage.is_up_to_date(state_at(2, 7, last.past)));
  CHECK_FALSE(lineage.is_up_to_date(state_at(2, 6, last.past)));
  CHECK_FALSE(lineage.is_up_to_date(state_at(1, 6, {{}})));
  CHECK(lineage.has_discarded(deposed.position));
  CHECK_FALSE(lineage.has_discarded({.synced = Epoch{1}, .count = 5}));
}

TEST_CASE("moment: each partition stops at its own part of the last flush", "[restore]") {
  const auto flush = choose_flush(
      {part_at(0, 10), part_at(1, 11), part_at(1, 9'000), part_at(1, 9'000), part_at(0, 11'000)}, 3,
      {});
  REQUIRE(flush);
  CHECK(flush->bounds.partitions[0].version == version_at(11'000));
  CHECK(flush->bounds.partitions[1].version == version_at(9'000));
  CHECK(flush->bounds.partitions[2].version == version_at(9'000));
  CHECK(flush->missed == 1);
  CHECK(flush->previous_ms == kStartMs + 11);
}

TEST_CASE("moment: a flush in an older release's log is uncertain if it may be a swap",
          "[restore]") {
  using Kind = FlushPart::Kind;
  const auto choose = [](Kind first, Kind second) {
    std::vector parts{part_at(0, 10), part_at(1, 11), part_at(0, 9'000), part_at(1, 9'001)};
    parts[2].kind = first;
    parts[3].kind = second;
    return choose_flush(parts, 2, {});
  };
  CHECK(choose(Kind::swap, Kind::swap).value().time_ms == kStartMs + 10);
  CHECK(choose(Kind::likely_flush, Kind::likely_flush).value().time_ms == kStartMs + 9'000);
  CHECK_FALSE(choose(Kind::likely_flush, Kind::likely_flush).value().is_certain);
  CHECK(choose(Kind::likely_flush, Kind::flush).value().is_certain);
  CHECK_FALSE(choose(Kind::likely_flush, Kind::swap));
  CHECK_FALSE(choose(Kind::ambiguous, Kind::ambiguous));
}

TEST_CASE("moment: the parts of two flushes are not mixed", "[restore]") {
  // The second flush has reached only partition 0.
  const auto flush = choose_flush({part_at(0, 10), part_at(1, 11), part_at(0, 9'000)}, 2, {});
  REQUIRE_FALSE(flush);
  CHECK(flush.error().code == Errc::invalid_argument);
}

TEST_CASE("timeline: a change before the split counts for all partitions", "[tools]") {
  fails_with("restore: a stop before the split holds for partition 0 only");
  const bool forks = GENERATE(true, false);
  const Bound bound{.time_ms = kStartMs + 15};
  TimelineScanner scanner({.others = bound, .partitions = {bound, bound}}, true);
  const auto put = [](uint16_t db, std::string_view key, std::string_view value, int64_t ms) {
    return store::Mutation{
        .db = DbIndex{db}, .version = version_at(ms), .key = key, .value = value};
  };
  const std::string first = encode_fields(state_at(1, 0, {}));
  const std::string last = encode_fields(state_at(1, 2, {}));
  const store::Mutation split = store::split_mutation(PartitionCapacity{2}, {}, version_at(30));
  scanner.on_batch(std::array{put(2, "0", first, 0)}, false);
  scanner.on_batch(std::array{put(0, "early", "", 10)}, false);
  scanner.on_batch(std::array{put(0, "late", "", 20)}, false);
  if (forks)
    scanner.on_batch(std::array{split, put(2, "0", last, 30), put(2, "1", last, 30)}, false);
  const std::array timelines{scanner.finish()};
  CHECK(timelines[0].stops.partitions == std::vector<uint64_t>{2, 2});
  CHECK(timelines[0].stops.excludes(split, 3));
  CHECK(Lineage(timelines, 1).is_up_to_date(state_at(1, 1, {})));
  CHECK_FALSE(Lineage(timelines, 1).is_up_to_date(state_at(1, 0, {})));
}

TEST_CASE("flush choice: a flush before the split is no part of a later one", "[tools]") {
  FlushPart whole = part_at(0, 10);
  whole.is_whole = true;
  const Result<ChosenFlush> later = choose_flush({whole, part_at(1, 20), part_at(2, 40)}, 4, {});
  REQUIRE(later);
  CHECK(later->time_ms == kStartMs + 20);
  CHECK(later->missed == 2);
  CHECK(choose_flush({whole}, 4, {})->missed == 0);
}

}  // namespace quoris::tools::restore
