#include "search/index/index_check.h"
#include "tests/fails_with.h"
#include "tests/search/index_fixture.h"

namespace quoris::search {

TEST_CASE("value digest: only a change of an indexed value indexes a document again", "[search]") {
  fails_with("search: a paused job misses an unindexed change");
  testing::IndexFixture f(
      "SCHEMA body TEXT a TAG INDEXMISSING b TAG n NUMERIC "
      "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
  const size_t empty = f.index.documents().memory();
  f.run({"HSET", "k", "body", std::string(200, 'x')});
  const auto keeps_id = [&f](std::string_view write) {
    const DocId before = f.index.documents().find("k")->id();
    f(write);
    CHECK(check_index(f.index, f.entries()).value_or("").empty());
    return f.index.documents().find("k")->id() == before;
  };
  for (const char* write : {"HINCRBY k views 1", "EXPIRE k 100", "EXPIRE k 200", "PERSIST k",
                            "HEXPIRE k 100 FIELDS 1 body"}) {
    CAPTURE(write);
    CHECK(keeps_id(write));
  }
  for (const char* write : {"HSET k a ''", "HSET k a xy b z", "HSET k a x b yz", "HSET k n 1",
                            "HSET k n 2", "HSET k v AAAA", "HSET k v AAAB", "HDEL k a"}) {
    CAPTURE(write);
    CHECK_FALSE(keeps_id(write));
  }
  auto log = f.index.watch_removals();
  CHECK_FALSE(keeps_id("HINCRBY k views 1"));
  log.reset();
  CHECK(keeps_id("HINCRBY k views 1"));
  f("DEL k");
  CHECK(f.index.documents().memory() == empty);
}

}  // namespace quoris::search
