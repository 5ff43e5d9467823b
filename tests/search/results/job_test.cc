#include "search/results/job.h"

#include <algorithm>
#include <bit>
#include <catch2/catch.hpp>
#include <random>

#include "search/results/deep_page.h"
#include "search/results/errors.h"
#include "search/results/merge.h"
#include "tests/fails_with.h"
#include "tests/search/index_fixture.h"

namespace quoris::search {
namespace {

// Their replies don't depend on the statistics behind scores.
constexpr const char* kUnscoredRequests[] = {
    "FT.SEARCH i * LIMIT 0 0",
    "FT.SEARCH i * SORTBY n",
    "FT.SEARCH i * SORTBY n DESC LIMIT 25 4",
    "FT.SEARCH i '@n:[2 6]' SORTBY g LIMIT 2 500 RETURN 2 t n",
    "FT.SEARCH i oak SORTBY t DESC LIMIT 0 1 NOCONTENT",
    "FT.SEARCH i '*=>[KNN 9 @v $q]' PARAMS 2 q AAAA DIALECT 2 LIMIT 5 2",
    "FT.SEARCH i 'elm=>[KNN 7 @v $q]' PARAMS 2 q AAAA DIALECT 2 SORTBY n LIMIT 1 4",
    "FT.AGGREGATE i * LOAD 1 __key LIMIT 7 3",
    "FT.AGGREGATE i * LOAD 1 __key SORTBY 3 @g DESC @n MAX 20",
    "FT.AGGREGATE i * GROUPBY 1 @g REDUCE STDDEV 1 n REDUCE TOLIST 1 t REDUCE FIRST_VALUE 1 n",
    "FT.AGGREGATE i * GROUPBY 1 @t REDUCE COUNT 0 REDUCE AVG 1 n REDUCE MIN 1 g REDUCE MAX 1 n",
    "FT.AGGREGATE i oak FILTER exists(@n) APPLY @n/7 AS x GROUPBY 0 REDUCE SUM 1 x",
    "FT.AGGREGATE i * APPLY 'split(@t,\"l\")' AS w GROUPBY 1 @w REDUCE COUNT 0 AS c GROUPBY 1 @c",
    "FT.TAGVALS i g",
};

class ResultsBench {
 public:
  explicit ResultsBench(size_t keys) : keys_(keys) {
    for (size_t i = 0; i < keys; ++i) write("k" + std::to_string(i));
  }

  void write(const std::string& key) {
    const auto vector = std::bit_cast<std::array<char, 4>>(static_cast<float>(random() % 20));
    const std::array<std::string, 3> trees{"oak ", "elm ", "fir "};
    data.run({"HSET", key, "t", trees[random() % 3] + trees[random() % 3],
              random() % 9 == 0 ? "other" : "n", std::to_string(random() % 9),
              random() % 9 == 0 ? "other" : "g", std::to_string(random() % 30), "v",
              std::string(vector.data(), vector.size())});
  }

  void change() {
    const std::string key = "k" + std::to_string(random() % keys_);
    data("DEL " + key);
    if (random() % 5 > 0) write(key);
    if (random() % 5 == 0) data("PEXPIREAT " + key + " " + std::to_string(scope.now_ms + 9));
    ++scope.now_ms;
  }

  Request parse(std::string_view line) const {
    const std::vector<std::string> words = split_arguments(line).value();
    Result<Request> request = parse_request(
        std::vector<std::string_view>(words.begin(), words.end()), data.index.shared_schema());
    if (!request) FAIL(request.error().message);
    return *request;
  }

  Result<Partial> part(
      const Request& request, JobOptions options = {}, size_t steps = SIZE_MAX,
      const std::function<void()>& in_pause = [] {}) {
    options.memory = &memory;
    Job job(request, std::move(options));
    const EntryLookup lookup = [this](std::string_view key, Slot) {
      ++lookups;
      return data.entry(key);
    };
    for (int slice = 0; slice < 100'000; ++slice, in_pause()) {
      Work work(steps);
      const Result<bool> is_done = job.run(data.index, scope, lookup, work);
      if (!is_done) return is_done.error();
      if (*is_done) return decode_partial(encode_partial(job.take()));
    }
    return Error{Errc::limit_exceeded, "the job does not end"};
  }

  std::string merged(const Request& request, std::vector<Partial> parts, size_t steps = SIZE_MAX) {
    Merge merge(request, std::move(parts), {.secret = {random()}, .memory = &memory});
    for (Result<bool> is_done = false; !*is_done;) {
      Work work(steps);
      is_done = merge.run(work);
      if (!is_done) return is_done.error().message;
      longest_slice = std::max(longest_slice, work.spent());
    }
    return written([&](resp::ReplyWriter& reply) {
      if (request.cursor) return cursors.open(merge.take_rows(), caller, 0, reply);
      merge.write(reply);
      return ok();
    });
  }

  // Folds no rows, so it is the reference for the jobs that do.
  std::string ask(std::string_view line) {
    const Request request = parse(line);
    const Result<Partial> partial = part(request, {.may_fold = false});
    return partial ? merged(request, {*partial}) : partial.error().message;
  }

  std::string read_cursor() {
    const std::array<std::string_view, 4> words{"FT.CURSOR", "READ", "i", "1"};
    return written([&](resp::ReplyWriter& reply) {
      return cursors.execute(words, data.index.schema(), caller, reply);
    });
  }

  testing::IndexFixture data{
      "SCHEMA t TEXT g TAG SORTABLE n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC "
      "L2"};
  std::mt19937 random{5};
  Scope scope{.now_ms = data.bench.now_ms};
  size_t memory_limit = SIZE_MAX;
  MemoryAccount memory{
      [this](size_t bytes, size_t) { return memory.used() + bytes <= memory_limit; }};
  CursorTable cursors;
  CursorCaller caller{.user = "ann"};
  size_t lookups = 0;
  size_t longest_slice = 0;

 private:
  static std::string written(const std::function<Status(resp::ReplyWriter&)>& write_reply) {
    ByteChain bytes;
    resp::ReplyWriter reply(bytes, resp::Protocol::resp2);
    if (const Status status = write_reply(reply); !status) return status.error().message;
    std::string text;
    bytes.copy_to(text);
    std::erase(text, '\r');
    std::ranges::replace(text, '\n', ' ');
    return text;
  }

  size_t keys_;
};

TEST_CASE("results: any division into parts and any slice size give the same reply", "[search]") {
  ResultsBench bench(60);
  std::vector<std::string> lines(std::begin(kUnscoredRequests), std::end(kUnscoredRequests));
  lines.emplace_back("FT.SEARCH i oak|elm WITHSCORES LIMIT 3 20");
  lines.emplace_back("FT.AGGREGATE i fir ADDSCORES GROUPBY 1 @n REDUCE SUM 1 __score");
  const size_t count = GENERATE(1U, 2U, 7U);
  const size_t steps = GENERATE(1U, 300U);
  std::vector<std::vector<bool>> division(count, std::vector<bool>(16384));
  for (size_t slot = 0; slot < 16384; ++slot) division[slot / 512 % count][slot] = true;
  for (const std::string& line : lines) {
    CAPTURE(line, count, steps);
    const Request request = bench.parse(line);
    Statistics sum;
    for (const auto& slots : division) {
      bench.scope.slots = slots;
      sum.add(bench.part(request, {.only_statistics = true}, steps)->statistics);
    }
    std::vector<Partial> parts;
    for (const auto& slots : division) {
      bench.scope.slots = slots;
      parts.push_back(*bench.part(request, {.statistics = sum, .is_only_part = count == 1}, steps));
    }
    std::shuffle(parts.begin(), parts.end(), bench.random);
    bench.scope.slots.clear();
    const std::string whole = bench.ask(line);
    CHECK(whole.starts_with('*'));
    CHECK(bench.merged(request, parts, steps) == whole);
  }
  CHECK(bench.memory.used() == 0);
}

TEST_CASE("results: a job amid writes and expiry answers for its last slice", "[search]") {
  fails_with("search: a subtotal keeps a removed hit");
  ResultsBench bench(60);
  for (const size_t steps : {1U, 20U, 50U, 100U, 200U, 400U, 800U}) {
    for (const bool is_only_part : {false, true}) {
      for (const char* line : kUnscoredRequests) {
        CAPTURE(line, steps, is_only_part);
        const Request request = bench.parse(line);
        const auto partial =
            bench.part(request, {.is_only_part = is_only_part}, steps, [&] { bench.change(); });
        if (!partial) FAIL(partial.error().message);
        CHECK(bench.merged(request, {*partial}) == bench.ask(line));
      }
    }
  }
}

TEST_CASE("results: subtotals need little memory, and outrun writers", "[search]") {
  ResultsBench bench(6000);
  const char* const line = "FT.AGGREGATE i * GROUPBY 1 @t REDUCE COUNT 0 REDUCE SUM 1 n";
  const Request request = bench.parse(line);
  const Partial amid_writes = *bench.part(request, {}, 2000, [&] { bench.change(); });
  const std::string expected = bench.ask(line);
  CHECK(bench.merged(request, {amid_writes}) == expected);
  bench.memory_limit = 250'000;
  CHECK(bench.merged(request, {*bench.part(request, {}, 2000)}) == expected);
  CHECK(bench.ask(line) == pipeline_errors::kNoMemory);
}

TEST_CASE("results: a folded row fails the query only if its document lasts", "[search]") {
  ResultsBench bench(0);
  for (int i = 0; i < 50; ++i) {
    bench.data.run({"HSET", std::to_string(i), "t", i < 2 ? "bad" + std::to_string(i) : "1"});
  }
  const Request request = bench.parse("FT.AGGREGATE i * APPLY @t*2 AS x GROUPBY 0 REDUCE SUM 1 x");
  CHECK(bench.merged(request, {*bench.part(request)}) == "Could not convert 'bad0' to a number");
  const Partial partial = *bench.part(request, {}, 1000, [&] {
    bench.data("DEL 0");
    bench.data("DEL 1");
  });
  CHECK_THAT(bench.merged(request, {partial}), Catch::EndsWith(" 96 "));
}

TEST_CASE("results: a deep page of several parts reads only its own documents", "[search]") {
  ResultsBench bench(200);
  for (const char* line :
       {"FT.SEARCH i * SORTBY n DESC LIMIT 197 10", "FT.SEARCH i oak|elm WITHSCORES LIMIT 120 3",
        "FT.SEARCH i '*=>[KNN 150 @v $q]' PARAMS 2 q AAAA DIALECT 2 LIMIT 147 9",
        "FT.AGGREGATE i * LOAD * APPLY upper(@t) AS u LIMIT 110 3"}) {
    CAPTURE(line);
    const Request request = bench.parse(line);
    REQUIRE(is_deep_page(request));
    const std::string expected = bench.ask(line);
    const Statistics sum = bench.part(request, {.only_statistics = true})->statistics;
    const auto ask_halves = [&](const JobOptions& options) {
      bench.scope.slots.assign(8192, true);
      bench.scope.slots.resize(16384);
      std::vector<Partial> parts{*bench.part(request, options, 50)};
      bench.scope.slots.flip();
      parts.push_back(*bench.part(request, options, 50));
      bench.scope.slots.clear();
      return parts;
    };
    bench.lookups = 0;
    DeepPage page(request, ask_halves({.statistics = sum, .only_references = true}), &bench.memory);
    Work work = Work::unlimited();
    REQUIRE(*page.run(work));
    std::vector<Partial> rows = ask_halves({.page = page.references()});
    CHECK(page.complete(rows));
    CHECK(bench.merged(request, rows) == expected);
    CHECK(bench.lookups == 3);
  }
}

TEST_CASE("results: a query's TIMEOUT overrides the setting", "[search]") {
  const ResultsBench bench(0);
  const auto timeout_ms = [&](const std::vector<std::string_view>& words) {
    return parse_request(words, bench.data.index.shared_schema(), {.timeout_ms = 7})->timeout_ms;
  };
  CHECK(timeout_ms({"FT.SEARCH", "i", "*"}) == 7);
  CHECK(timeout_ms({"FT.SEARCH", "i", "*", "TIMEOUT", "9"}) == 9);
}

TEST_CASE("results: a page reads only its own documents", "[search]") {
  ResultsBench bench(60);
  for (const char* line :
       {"FT.SEARCH i * SORTBY n LIMIT 40 3", "FT.AGGREGATE i * LOAD 1 t SORTBY 1 @n MAX 3"}) {
    CHECK(bench.part(bench.parse(line), {.is_only_part = true})->total == 60);
    CHECK(std::exchange(bench.lookups, 0) == 3);
  }
}

TEST_CASE("results: a part reports the earliest expiry, and hides what has expired", "[search]") {
  ResultsBench bench(0);
  for (const char* line : {"HSET a g x note 1", "HSET b g y", "PEXPIRE a 500", "PEXPIRE b 100",
                           "HPEXPIRE a 300 FIELDS 1 note"}) {
    bench.data(line);
  }
  const auto left_ms = [&](std::string_view line) {
    return bench.part(bench.parse(line))->earliest_expiry_ms - bench.scope.now_ms;
  };
  CHECK(left_ms("FT.SEARCH i @g:{x} LIMIT 0 0") == 500);
  CHECK(left_ms("FT.SEARCH i @g:{x}") == 300);
  CHECK(left_ms("FT.TAGVALS i g") == 100);
  CHECK(left_ms("FT.INFO i") == 100);
  bench.scope.now_ms += 300;
  CHECK(bench.ask("FT.SEARCH i *") == "*3 :1 $1 a *2 $1 g $1 x ");
  CHECK(bench.ask("FT.TAGVALS i g") == "*1 $1 x ");
  bench.scope.excluded_keys = {"b"};
  CHECK_THAT(bench.ask("FT.INFO i"), Catch::Contains("num_docs :1 "));
}

TEST_CASE("results: many groups are sorted in short slices, within the memory limit", "[search]") {
  ResultsBench bench(0);
  std::string numbers;
  for (int i = 0; i < 120; ++i) numbers += std::to_string(i * 7 % 120) + ",";
  bench.data.run({"HSET", "k", "g", numbers});
  const Request request = bench.parse(
      "FT.AGGREGATE i * APPLY split(@g) AS a APPLY @a AS b GROUPBY 2 @a @b APPLY @a*120+@b AS c "
      "SORTBY 1 @c LIMIT 1234 1");
  const Partial partial = *bench.part(request);
  CHECK(bench.merged(request, {partial}, 100) ==
        "*2 :14400 *6 $1 a $2 10 $1 b $2 34 $1 c $4 1234 ");
  CHECK(bench.longest_slice < kStepsPerMs);
  bench.memory_limit = 100'000;
  CHECK(bench.merged(request, {partial}) == pipeline_errors::kNoMemory);
  bench.data.run({"HSET", "k", "large", std::string(200'000, 'x')});
  CHECK(bench.ask("FT.SEARCH i *") == pipeline_errors::kNoMemory);
  CHECK(bench.memory.used() == 0);
}

TEST_CASE("results: a truncated or foreign partial answer is refused", "[search]") {
  ResultsBench bench(2);
  const Request request = bench.parse("FT.SEARCH i *");
  Partial partial = *bench.part(request);
  const std::string bytes = encode_partial(partial);
  for (size_t size = 0; size < bytes.size(); ++size) CHECK(!decode_partial(bytes.substr(0, size)));
  CHECK(!decode_partial(bytes + "x"));
  CHECK(bench.merged(bench.parse("FT.SEARCH i * NOCONTENT"), {partial}) ==
        request_errors::kBadPartial);
  partial.blocks[0].pop_back();
  CHECK(bench.merged(request, {partial}) == request_errors::kBadPartial);
}

TEST_CASE("results: cursors belong to a user, expire when idle, and are limited", "[search]") {
  ResultsBench bench(4);
  const char* const line = "FT.AGGREGATE i * LOAD 1 __key WITHCURSOR COUNT 1 MAXIDLE 50";
  CHECK(bench.ask(line) == "*2 *2 :4 *2 $5 __key $2 k0 :1 ");
  bench.caller = {.user = "bob"};
  CHECK(bench.read_cursor() == request_errors::kNoCursorToRead);
  bench.caller = {.user = "ann", .monotonic_ms = 49};
  CHECK_THAT(bench.read_cursor(), Catch::EndsWith("k1 :1 "));
  bench.caller.monotonic_ms += 49;
  CHECK_THAT(bench.read_cursor(), Catch::EndsWith("k2 :1 "));
  for (size_t i = 1; i < kCursorsMax; ++i) bench.ask(line);
  CHECK(bench.ask(line) == request_errors::kTooManyCursors);
  bench.caller.monotonic_ms += 50;
  CHECK(bench.read_cursor() == request_errors::kNoCursorToRead);
  CHECK(bench.memory.used() > 0);
  bench.cursors.expire(bench.caller.monotonic_ms);
  CHECK(bench.memory.used() == 0);
}

}  // namespace
}  // namespace quoris::search
