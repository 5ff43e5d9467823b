#include <fmt/format.h>

#include "search/index/index_check.h"
#include "tests/search/index_fixture.h"

namespace quoris::search {

TEST_CASE("index: words, stems and stop words get their positions and weights", "[search]") {
  testing::IndexFixture f("SCHEMA a TEXT WEIGHT 2 b TEXT NOSTEM c TEXT NOINDEX");
  f("HSET k a 'The cats and the Cats' b 'dogs cats' c hidden");
  const auto uses = [&](TermSpace space, std::string_view term) {
    std::string text;
    PostingCursor cursor = f.index.postings(space, term);
    if (cursor.seek(1, f.work) == kEndOfDocs) return text;
    Occurrence one;
    for (Occurrences all = cursor.occurrences(); all.next(one);) {
      text += fmt::format("{}.{} ", one.field, one.position);
    }
    return text;
  };
  CHECK(uses(TermSpace::words, "cats") == "0.0 0.1 1.1 ");
  CHECK(uses(TermSpace::stems, "cat") == "0.0 0.1 ");
  CHECK(f.index.dictionary().size() == 3);
  CHECK(f.index.documents().totals().length() == 6);
}

TEST_CASE("index: a value of the wrong type rejects the key until it changes", "[search]") {
  testing::IndexFixture f(
      "ON JSON SCHEMA $.t AS t TAG $.x AS x TEXT $.n AS n NUMERIC $.g AS g GEO "
      "$.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2");
  for (const char* wrong :
       {R"({"t":7})", R"({"t":[false]})", R"({"t":[["x"]]})", R"({"x":true})", R"({"n":"7"})",
        R"({"n":[1,{}]})", R"({"g":"0,89"})", R"({"t":"x","v":[1]})", R"({"v":[1,null]})"}) {
    CAPTURE(wrong);
    f(R"(JSON.SET k $ '{"t":false,"x":["x",null],"n":[1,2],"g":"3, 4","v":[1,2]}')");
    CHECK(f.keys_of(f.index.postings(tag_space(0), "false")) == "k");
    CHECK(f.index.documents().totals().failures == 0);
    f.run({"JSON.SET", "k", "$", wrong});
    CHECK(f.index.documents().totals() == DocumentTotals{.failures = 1});
    CHECK(f.index.dictionary().size() == 0);
  }
  f("SET k string");
  CHECK(f.index.documents().totals() == DocumentTotals());
}

TEST_CASE("index: a document with too much indexed text is rejected", "[search]") {
  testing::IndexFixture f("SCHEMA a TEXT b TAG stored TEXT NOINDEX");
  const std::string large(size_t{8} << 20, 'x');
  f.run({"HSET", "k", "a", "word", "stored", large, "other", large});
  CHECK(f.index.documents().totals().failures == 0);
  f.run({"HSET", "k", "b", large});
  CHECK(f.index.documents().totals() == DocumentTotals{.failures = 1});
}

TEST_CASE("index: null is neither empty nor missing", "[search]") {
  testing::IndexFixture f("ON JSON SCHEMA $.t AS t TAG INDEXEMPTY INDEXMISSING");
  f(R"(JSON.SET null $ '{"t":null}')");
  f(R"(JSON.SET empty $ '{"t":""}')");
  f("JSON.SET missing $ {}");
  CHECK(f.keys_of(f.index.postings(tag_space(0), "")) == "empty");
  CHECK(f.keys_of(f.index.postings(missing_space(0), "")) == "missing");
}

TEST_CASE("index: a circle finds places at the edges of the map", "[search]") {
  testing::IndexFixture f("SCHEMA g GEO");
  f("HSET east g 180,0");
  f("HSET west g -179.99,0");
  f("HSET pole g 170,85");
  const auto within = [&](command::geo::Place centre, double metres) {
    const command::geo::Shape circle{.centre = centre, .radius = metres};
    return f.keys_of(RangeCursor(f.index.numbers(0), circle));
  };
  CHECK(within({179.999, 0}, 500) == "east");
  CHECK(within({180, 0}, 5000) == "east west");
  CHECK(within({-10, 85}, 1'200'000) == "pole");
  CHECK(within({0, 0}, 1e300) == "east west pole");
}

TEST_CASE("index: it knows when keys and indexed fields expire", "[search]") {
  testing::IndexFixture f("SCHEMA t TAG");
  const DocumentTable& table = f.index.documents();
  const int64_t now = f.bench.now_ms;
  f("HSET k t x other y");
  f("PEXPIRE k 900");
  f("HPEXPIRE k 500 FIELDS 1 other");
  CHECK(table.due_keys().next({}, now + 899) == nullptr);
  CHECK(table.due_keys().next({}, now + 900)->document->key() == "k");
  CHECK(table.due_fields().earliest_ms() == kNeverDue);
  f("HPEXPIRE k 100 FIELDS 1 t");
  CHECK(table.due_fields().earliest_ms() == now + 100);
  CHECK_FALSE(f.index.put(*f.entry("k"), f.work, now + 99));
  CHECK(f.index.put(*f.entry("k"), f.work, now + 100));
  CHECK(f.index.dictionary().size() == 0);
  CHECK(table.due_fields().earliest_ms() == now + 500);
  CHECK(f.index.put(*f.entry("k"), f.work, now + 500));
  CHECK(table.size() == 0);
  CHECK(table.due_keys().earliest_ms() == kNeverDue);
}

TEST_CASE("index: an unchanged vector is not linked again", "[search]") {
  testing::IndexFixture f("SCHEMA t TAG v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
  f("HSET k t x v AAAA");
  f.index.maintain(f.work);
  f("HSET k t y");
  CHECK(f.index.pending_vectors() == 0);
  f("HSET k v BBBB");
  CHECK(f.index.pending_vectors() == 1);
  CHECK(check_index(f.index, f.entries()).value_or("").empty());
}

TEST_CASE("index: after random writes it equals a new one, and returns all memory", "[search]") {
  testing::IndexFixture f("SCHEMA x TEXT WEIGHT 0.3 SORTABLE t TAG INDEXMISSING n NUMERIC g GEO");
  const size_t empty = f.index.memory();
  const auto draw = [&](uint64_t end) { return f.bench.rng.next() % end; };
  const auto writes = std::to_array<std::string_view>(
      {"HSET k{0} x 'walking w{1} walks'", "HSET k{0} t all,common-prefix-{1} n {1}",
       "HSET k{0} g {1},{1}", "HDEL k{0} t g", "EXPIRE k{0} 1{1}", "DEL k{0}"});
  for (int i = 0; i < 3000; ++i) {
    const std::string_view write = writes[draw(writes.size())];
    const uint64_t key = draw(400);
    f(fmt::format(fmt::runtime(write), key, draw(100)));
  }
  CHECK(check_index(f.index, f.entries()).value_or("").empty());
  DocumentTotals halves = f.index.documents().totals(0, 5001);
  halves += f.index.documents().totals(5001, 16384);
  CHECK(halves == f.index.documents().totals());

  f.bench("HSET k0 x unseen");
  CHECK(check_index(f.index, f.entries()).has_value());
  CHECK_FALSE(check_index(f.index, f.entries(), [](std::string_view key) { return key == "k0"; }));

  SECTION("by deletes") {
    for (int i = 0; i < 400; ++i) f(fmt::format("DEL k{}", i));
  }
  SECTION("in slices") {
    int slices = 0;
    for (Work slice(100); !f.index.release(slice); slice = Work(100)) ++slices;
    CHECK(slices > 50);
  }
  CHECK(f.index.memory() == empty);
}

TEST_CASE("index: a unique tag, a common tag and a number take under 205 bytes", "[search]") {
  testing::IndexFixture f("SCHEMA user TAG group TAG n NUMERIC SORTABLE");
  constexpr size_t kCount = 5000;
  for (size_t i = 0; i < kCount; ++i) {
    f(fmt::format("HSET d:{0} user u{0} group g{1} n {2}", i, i % 20, f.bench.rng.next() % 99999));
  }
  CHECK(f.index.memory() / kCount < 205);
}

}  // namespace quoris::search
