// Search on a single node: what a query sees, how it pauses, its memory, and its user's rights.
#include "server/storage/indexing.h"

#include <catch2/catch.hpp>

#include "base/text.h"
#include "search/engine/state.h"
#include "server/exec/search/search_calls.h"
#include "store/catalog_key.h"
#include "tests/fails_with.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::indexing_test {
namespace {

using Catch::Contains;
using Catch::StartsWith;

constexpr std::string_view kCreate = "FT.CREATE i PREFIX 1 d: SCHEMA t TEXT";
constexpr std::string_view kCount = "FT.SEARCH i common LIMIT 0 0";

struct Searcher {
  Searcher() {
    node.host().heap_bytes = 0;
    indexing().health().begin();  // a TestNode skips the loading of data
  }

  // Runs inline commands as one pipeline, and returns the replies with blanks for line ends.
  std::string operator()(std::string_view lines) { return ask(client, lines); }

  static std::string ask(TestClient& sender, std::string_view lines) {
    sender.send_all(fmt::format("{}\n", lines));
    return take(sender);
  }

  static std::string take(TestClient& receiver) {
    std::string text = receiver.received();
    std::erase(text, '\r');
    std::ranges::replace(text, '\n', ' ');
    if (!text.empty()) text.pop_back();
    return text;
  }

  // Each document has words of its own, so the index is much larger than the keys.
  void fill(int count) {
    for (int i = 0; i < count; ++i) {
      std::string text = "common";
      for (int word = 0; word < 40; ++word) text += fmt::format(" {}x{}", i, word);
      client.ask({"HSET", fmt::format("d:{}", i), "t", text});
    }
  }

  // Leaves a query paused behind a build.
  void pause(std::string_view query) {
    fill(300);
    REQUIRE(ask(other, kCreate) == "+OK");
    client.send(fmt::format("{}\n", query));
    node.node().run_turn();
    REQUIRE(client.session().is_blocked());
  }

  void wait_ms(int ms) {
    for (int i = 0; i < ms; i += 10) node.advance_ms(10);
  }

  [[nodiscard]] size_t memory() { return node.node().storage().store().memory(); }

  [[nodiscard]] MemoryBudget& budget() { return node.node().storage().budget(); }

  [[nodiscard]] Indexing& indexing() { return node.node().storage().indexing(); }

  TestNode node;
  TestClient client = node.connect();
  TestClient other = node.connect();
};

TEST_CASE("indexing: a query sees the writes before it in its pipeline", "[server]") {
  fails_with("search: a renamed key keeps its document");
  Searcher run;
  run(kCreate);
  const auto after = [&](std::string_view write) {
    const std::string replies = run(fmt::format("{}\nFT.SEARCH i word NOCONTENT", write));
    return replies.substr(replies.find('*'));
  };
  // RENAME copies a small value, but moves a large one.
  CHECK(after("HSET d:1 t word pad " + std::string(20'000, 'x')) == "*2 :1 $3 d:1");
  CHECK(after("RENAME d:1 elsewhere") == "*1 :0");
  CHECK(after("COPY elsewhere d:2") == "*2 :1 $3 d:2");
  CHECK(after("SET d:2 word") == "*1 :0");
  CHECK(after("RENAME elsewhere d:2") == "*2 :1 $3 d:2");
  CHECK(after("HSET d:2 t other") == "*1 :0");
  CHECK(after("HSET d:2 t word\nMOVE d:2 1") == "*1 :0");
}

TEST_CASE("indexing: a query waits for the keys of a burst", "[server]") {
  fails_with("search: a query overtakes marked keys");
  Searcher run;
  run(kCreate);
  run("EVAL \"for i=1,5000 do redis.call('HSET','d:'..i,'t','common') end\" 0");
  REQUIRE(run.indexing().engine().status().marked_keys > 0);
  CHECK(run(kCount) == "*1 :5000");
}

TEST_CASE("indexing: a burst delays only its writer and its index", "[server]") {
  fails_with("search: a local writer is not throttled");
  Searcher run;
  run(fmt::format("{}\nFT.CREATE j PREFIX 1 e: SCHEMA t TAG", kCreate));
  run("EVAL \"for i=1,5000 do redis.call('HSET','d:'..i,'t','common') end\" 0");
  CHECK(Searcher::ask(run.other, "HSET e:1 t x\nFT.SEARCH j * LIMIT 0 0") == ":1 *1 :1");
  CHECK(run("EXISTS d:1") == ":1");
  CHECK(run.indexing().engine().status().marked_keys > 0);
  CHECK(run("MULTI\nDEL d:1\nEXEC") == "+OK +QUEUED *1 :1");
  CHECK(run.indexing().engine().status().marked_keys == 0);
}

TEST_CASE("indexing: only database 0 is indexed, also after SWAPDB", "[server]") {
  fails_with("search: keys that arrive by a swap are not indexed");
  Searcher run;
  run(kCreate);
  run("SELECT 1\nHSET d:1 t common\nSELECT 0");
  CHECK(run(kCount) == "*1 :0");
  run("SWAPDB 0 1");
  CHECK(run(kCount) == "*1 :1");
  run("SWAPDB 0 1");
  CHECK(run(kCount) == "*1 :0");
}

TEST_CASE("indexing: a damaged catalog is an error, and only a flush replaces it", "[server]") {
  Searcher run;
  run(kCreate);
  Storage& storage = run.node.node().storage();
  const std::string damaged =
      fmt::format("{}?", store::stored_catalog(storage.store(), false).bytes);
  storage.outbox().begin();
  store::Writer writer = run.node.node().exec().writer(DbIndex{0});
  store::write_catalog(writer, false, damaged);
  storage.outbox().end();
  for (const char* line :
       {"FT.SEARCH i *", "FT.INFO i", "FT._LIST", "FT.CREATE j SCHEMA t TAG", "FT._DROPINDEXIFX i",
        "FT.ALTER i SCHEMA ADD n TAG", "FT.ALIASADD a i", "FT.ALIASUPDATE a i", "FT.ALIASDEL a"}) {
    CAPTURE(line);
    CHECK_THAT(run(line), StartsWith("-ERR the stored definitions"));
  }
  CHECK(run("HSET d:1 t common") == ":1");
  CHECK(std::string(store::stored_catalog(storage.store(), false).bytes) == damaged);
  CHECK_THAT(run("INFO conditions"), Contains("index-catalog-damaged"));
  run("MULTI\nSWAPDB 0 15\nFLUSHDB\nSWAPDB 0 15\nEXEC");
  CHECK(run(kCreate) == "+OK");
  CHECK(run(kCount) == "*1 :1");
  CHECK_THAT(run("INFO conditions"), !Contains("index-catalog-damaged"));
}

TEST_CASE("indexing: FT.INFO says why a key is not indexed", "[server]") {
  Searcher run;
  run("FT.CREATE i SCHEMA t TAG g GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
  run("FT.CREATE j ON JSON SCHEMA $.t AS t TEXT");
  CHECK_THAT(run("HSET k v abc\nFT.INFO i"), Contains("`v` is not a vector"));
  CHECK_THAT(run("HSET k g 0,99\nFT.INFO i"), Contains("`g` is not a valid longitude"));
  run.client.ask({"HSET", "k", "t", std::string(size_t{9} << 20, 'x')});
  CHECK_THAT(run("FT.INFO i"), Contains("`t` makes the document too large"));
  CHECK_THAT(run("DEL k\nFT.INFO i"), Contains("error $3 N/A +last indexing error key $3 N/A"));
  run.client.ask({"JSON.SET", "k", "$", R"({"t": 1})"});
  CHECK_THAT(run("FT.INFO j"), Contains("`$.t` is not a string +last indexing error key $1 k"));
}

TEST_CASE("indexing: an undone change leaves the index as it was", "[server]") {
  fails_with("search: a restored key is not indexed");
  Searcher run;
  run(kCreate);
  run.fill(2);
  UndoScope& undo = run.node.node().exec().undo();
  store::Outbox& outbox = run.node.node().storage().outbox();
  outbox.begin();
  const UndoScope::Savepoint start = undo.begin();
  store::Writer writer = run.node.node().exec().writer(DbIndex{0});
  writer.remove(writer.keyspace().hashed("d:1"));
  run.indexing().end_turn();
  CHECK(run.indexing().engine().status().indexes.at(0).documents == 1);
  undo.roll_back(start);
  undo.commit();
  outbox.end();
  CHECK(run(kCount) == "*1 :2");
}

TEST_CASE("indexing: expired keys are not counted, although they are still stored", "[server]") {
  Searcher run;
  run.node.node().storage().active_expire = false;
  run(kCreate);
  for (int i = 0; i < 200; ++i) run(fmt::format("HSET d:{0} t common\nPEXPIRE d:{0} 50", i));
  run("PERSIST d:7");
  run.wait_ms(60);
  CHECK(run("FT.SEARCH i common NOCONTENT") == "*2 :1 $3 d:7");
  CHECK(run("DBSIZE") != ":1");
  run("HSET d:7 note x\nHPEXPIRE d:7 50 FIELDS 1 note");
  run.node.node().storage().active_expire = true;
  run.wait_ms(1000);
  CHECK(run.indexing().engine().status().indexes.at(0).documents == 1);
}

TEST_CASE("indexing: a paused query holds only its own pipeline", "[server]") {
  fails_with("search: a query does not wait for a build");
  Searcher run;
  run.pause(fmt::format("{}\nDEL d:1", kCount));
  run.other.send("DEL d:2\n");
  run.node.node().run_turn();
  CHECK(Searcher::take(run.other) == ":1");
  CHECK(run.client.received().empty());
  run.node.turn();
  CHECK(Searcher::take(run.client) == "*1 :299 :1");
}

TEST_CASE("indexing: a paused query ends with a full answer or an error", "[server]") {
  Searcher run;
  run("ACL SETUSER reader on nopass ~d:* +@all\nAUTH reader any");
  run.pause(fmt::format("{} TIMEOUT 500", kCount));
  const auto reply_after = [&](std::string_view command) {
    Searcher::ask(run.other, command);
    return Searcher::take(run.client);
  };
  SECTION("dropped") { CHECK(reply_after("FT.DROPINDEX i") == "-i: no such index"); }
  SECTION("altered") { CHECK(reply_after("FT.ALTER i SCHEMA ADD n NUMERIC") == "*1 :300"); }
  SECTION("revoked") {
    CHECK_THAT(reply_after("ACL SETUSER reader resetkeys"), StartsWith("-NOPERM"));
  }
  SECTION("deleted") { CHECK_THAT(reply_after("ACL DELUSER reader"), !Contains("300")); }
  SECTION("timed out") {
    run.node.edge().sleep_us(600'000);
    CHECK_THAT(reply_after("PING"), StartsWith("-LOADING"));
  }
  SECTION("hung up") {
    run.client.hang_up();
    CHECK(reply_after("PING").empty());
    CHECK(run.indexing().engine().status().indexes.at(0).is_building);
  }
  CHECK(run.node.node().exec().search().paused() == 0);
}

TEST_CASE("indexing: MULTI and scripts use an index that they have just created", "[server]") {
  Searcher run;
  run.fill(200);
  CHECK_THAT(run(fmt::format("MULTI\n{0}\n{1}\nDEL d:1\n{1}\nEXEC", kCreate, kCount)),
             Catch::EndsWith("*4 +OK *1 :200 :1 *1 :199"));
  CHECK(run("EVAL \"redis.call('FT.CREATE','j','SCHEMA','t','TEXT') "
            "return redis.call('FT.SEARCH','j','common')[1]\" 0") == ":199");
}

TEST_CASE("indexing: EXEC waits for a build before it starts, up to its TIMEOUT", "[server]") {
  fails_with("search: EXEC runs a build");
  for (const bool is_late : {false, true}) {
    Searcher run;
    run.fill(300);
    run(fmt::format("{}\nMULTI\nINCR n\n{} TIMEOUT 500", kCreate, kCount));
    run.client.send("EXEC\n");
    run.node.node().run_turn();
    run.other.send("INCR n\n");
    run.node.node().run_turn();
    CHECK(Searcher::take(run.other) == ":1");
    if (is_late) run.node.edge().sleep_us(600'000);
    run.node.turn();
    CHECK_THAT(Searcher::take(run.client),
               StartsWith(is_late ? "*2 :2 -LOADING" : "*2 :2 *1 :300"));
    CHECK_THAT(run(fmt::format("MULTI\n{}\nEXEC", kCount)), Catch::EndsWith(":300"));
  }
}

TEST_CASE("indexing: the reply of a long query precedes its trace", "[server]") {
  Searcher run;
  run.fill(200);
  run(kCreate);
  CHECK_THAT(run(fmt::format("TRACE {}", kCount)), StartsWith("*2 *1 :200 *"));
}

TEST_CASE("indexing: the name of an unknown index is no error code", "[server]") {
  Searcher run;
  run("FT.SEARCH none *\nFT.SEARCH \"a\\r\\nb c\" *");
  CHECK_THAT(run("INFO errorstats"), Contains("errorstat_ERR:count=2"));
}

TEST_CASE("indexing: a build after a start shows progress, and delays readiness", "[server]") {
  Searcher run;
  run.fill(800);
  run(kCreate);
  CHECK_THAT(run("INFO conditions"), !Contains("indexes-loading"));
  run.indexing().health().begin();
  CHECK_THAT(run("FT.INFO i"), Contains("num_docs :800") && Contains("indexing :1"));
  CHECK_THAT(run("INFO conditions"), Contains("indexes-loading"));
  run.wait_ms(1000);
  CHECK_THAT(run("INFO search"), Contains("search_documents:800"));
  CHECK_THAT(run("INFO conditions"), !Contains("indexes-loading"));
}

TEST_CASE("indexing: readiness waits for earlier marks, but not for later work", "[server]") {
  fails_with("search: readiness ignores marked keys");
  Searcher run;
  run(kCreate);
  const auto write_burst = [&run](std::string_view word) {
    run.client.send(fmt::format(
        "EVAL \"for i = 1, 2000 do redis.call('HSET', 'd:' .. i, 't', '{}' .. i) end\" 0\n", word));
    run.node.node().run_turn();
    REQUIRE(run.indexing().engine().status().marked_keys > 0);
  };
  IndexHealth& health = run.indexing().health();
  write_burst("old");
  health.begin();
  CHECK(health.delays_readiness());
  search::Work all = search::Work::unlimited();
  run.indexing().engine().work(all);
  write_burst("new");
  health.advance();
  CHECK_FALSE(health.delays_readiness());
}

TEST_CASE("indexing: an index counts against maxmemory until it is dropped", "[server]") {
  fails_with("search: indexes don't count against maxmemory");
  Searcher run;
  run.fill(200);
  REQUIRE(run.node.set("maxmemory-policy", "noeviction"));
  const size_t limit = 2 * run.memory();
  run(fmt::format("{}\n{}", kCreate, kCount));
  REQUIRE(run.node.set("maxmemory", std::to_string(limit)));
  CHECK_THAT(run("SET a b"), StartsWith("-OOM"));
  CHECK(run(kCount) == "*1 :200");
  run("FT.DROPINDEX i");
  CHECK(run("SET a b") == "+OK");
  run.wait_ms(100);
  CHECK(run.indexing().engine().status().memory == 0);
  REQUIRE(run.node.set("maxmemory", std::to_string(run.memory() + 1000)));
  CHECK_THAT(run(kCreate), StartsWith("-OOM the index"));
}

TEST_CASE("indexing: eviction takes no more documents than it needs", "[server]") {
  fails_with("search: an evicted document is credited late");
  Searcher run;
  run(kCreate);
  run.fill(200);
  REQUIRE(run.node.set("maxmemory-policy", "allkeys-random"));
  REQUIRE(run.node.set("maxmemory", std::to_string(run.memory() / 10 * 9)));
  run.wait_ms(10);
  const std::string keys = run("DBSIZE");
  CHECK(parse_int64(keys.substr(1)).value() == Approx(175).margin(20));
  CHECK(run(kCount) == "*1 " + keys);
}

TEST_CASE("indexing: a build that does not fit fails, and returns with the memory", "[server]") {
  Searcher run;
  run.fill(800);
  REQUIRE(run.node.set("maxmemory-policy", "noeviction"));
  REQUIRE(run.node.set("maxmemory", std::to_string(3 * run.memory())));
  REQUIRE(run(kCreate) == "+OK");
  CHECK_THAT(run(kCount), StartsWith("-OOM the index"));
  CHECK(run("HSET d:new t common") == ":1");
  run.wait_ms(3000);
  CHECK_THAT(run("INFO conditions search"),
             Contains("index-failed") && Contains("search_builds_total:1"));
  REQUIRE(run.node.set("maxmemory", "100mb"));
  run.wait_ms(1500);
  CHECK(run(kCount) == "*1 :801");
  CHECK_THAT(run("INFO conditions"), !Contains("index-failed"));
}

TEST_CASE("indexing: an FT.ALTER that does not fit is refused or withdrawn", "[server]") {
  fails_with("search: a failed FT.ALTER stays");
  Searcher run;
  run.fill(800);
  const size_t keys = run.memory();
  run("FT.CREATE i SCHEMA n TAG\nFT.ALIASADD a i\nFT.SEARCH i *");
  const std::string catalog = run("FT._LIST CATALOG");
  REQUIRE(run.node.set("maxmemory-policy", "noeviction"));
  REQUIRE(run.node.set("maxmemory", std::to_string(run.memory() + keys / 4)));
  CHECK_THAT(run("FT.ALTER i SCHEMA ADD t TEXT"), StartsWith("-OOM the index"));
  REQUIRE(run.node.set("maxmemory", std::to_string(run.memory() + 2 * keys)));
  REQUIRE(run("FT.ALTER i SCHEMA ADD t TEXT") == "+OK");
  run.wait_ms(2500);
  CHECK(run("FT.SEARCH a * LIMIT 0 0") == "*1 :800");
  CHECK(run("FT._LIST CATALOG") == catalog);
  CHECK_THAT(run("INFO conditions"),
             Contains("index-change-withdrawn") && !Contains("index-failed"));
}

TEST_CASE("indexing: a document that does not fit fails its index until it changes", "[server]") {
  fails_with("search: indexing asks for no memory");
  Searcher run;
  run.node.give_flag("memory-limit", "64mb");
  run.budget().update();
  run(kCreate);
  run.client.ask({"HSET", "plain", "t", std::string(2 << 20, 'x')});
  run.node.host().heap_bytes = run.budget().ceiling() - (3 << 20);
  REQUIRE(run("RENAME plain d:1") == "+OK");
  CHECK_THAT(run(kCount), StartsWith("-OOM the index"));
  run.wait_ms(3000);
  CHECK_THAT(run("INFO conditions search"),
             Contains("index-failed") && Contains("search_builds_total:1"));
  run("HSET d:1 t common");
  run.wait_ms(1500);
  CHECK(run(kCount) == "*1 :1");
}

TEST_CASE("indexing: only replication sheds an index, which is then built again", "[server]") {
  Searcher run;
  run.node.give_flag("memory-limit", "64mb");
  run.budget().update();
  run(kCreate);
  run.fill(100);
  const uint64_t bytes = run.budget().available() + 100'000;
  CHECK_FALSE(run.budget().take(bytes));
  {
    const search::IndexSet::Use use(run.indexing().engine().state().indexes);
    CHECK_FALSE(run.budget().take(bytes, {.priority = MemoryPriority::replication}));
  }
  CHECK(run.budget().take(bytes, {.priority = MemoryPriority::replication}));
  CHECK(run.indexing().engine().status().memory == 0);
  CHECK_THAT(run(kCount), StartsWith("-OOM the index"));
  run.wait_ms(1500);
  CHECK(run(kCount) == "*1 :100");
}

TEST_CASE("indexing: memory is promised for new keys until they are indexed", "[server]") {
  Searcher run;
  run(kCreate);
  const auto promised_after_burst = [&run] {
    run.client.send("EVAL \"for i = 1, 9000 do redis.call('HSET', 'd:' .. i, 't', i) end\" 0\n");
    run.node.node().run_turn();
    REQUIRE(run.indexing().engine().status().marked_keys > 0);
    const uint64_t promised = run.budget().promised();
    run.wait_ms(500);
    CHECK(run.budget().promised() == 0);
    return promised;
  };
  CHECK(promised_after_burst() > 200'000);
  CHECK(promised_after_burst() == 0);
}

TEST_CASE("indexing: a user needs all keys of all prefixes", "[server]") {
  fails_with("search: a query ignores key patterns");
  Searcher run;
  run("FT.CREATE i PREFIX 2 d: e* SCHEMA t TAG\nACL SETUSER guest on nopass +@all");
  Searcher::ask(run.other, "AUTH guest any");
  const auto allows = [&](std::string_view rules) {
    REQUIRE(run(fmt::format("ACL SETUSER guest resetkeys clearselectors {}", rules)) == "+OK");
    return !Searcher::ask(run.other, "FT.SEARCH i *").starts_with("-NOPERM");
  };
  for (const char* rules : {"~d:* ~e*", "%R~*", "~[de]*", "~??*", "(+@all ~*)"}) {
    CAPTURE(rules);
    CHECK(allows(rules));
  }
  for (const char* rules : {"~i", "~d:*", "~d:1* ~e*", "~d: ~e*", "~d:* ~e\\*", "~d:* ~e[*", "%W~*",
                            "~d:* (+@all ~e*)", "(+get ~*)"}) {
    CAPTURE(rules);
    CHECK_FALSE(allows(rules));
  }
  CHECK_THAT(run("ACL LOG"), Contains("d:*"));
}

}  // namespace
}  // namespace quoris::server::indexing_test
