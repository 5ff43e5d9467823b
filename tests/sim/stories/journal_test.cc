// The journal's safety rules, as a follower sees them. docs/internals/journal.md, "Storage".
#include <catch2/catch.hpp>
#include <functional>
#include <string>
#include <vector>

#include "server/storage/local_journal.h"
#include "sim/clients/sim_follower.h"
#include "sim/cluster_looks.h"
#include "tests/sim/runs.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::journal_test {

struct Reader : SimFollower {
  Reader(World& its_world, size_t first_node)
      : SimFollower(its_world), world(its_world), node(first_node) {}

  // Returns false after `ms` in vain. Reconnects whenever necessary.
  bool follow_until(const std::function<bool()>& is_done, uint64_t ms = 20'000) {
    for (uint64_t passed = 0; passed < ms; passed += 20) {
      if (!is_connected()) connect(node);
      world.queue().run_until(world.now_us() + 20'000);
      poll();
      if (is_streaming() && is_done()) return true;
    }
    return false;
  }

  bool sees(const std::string& key, const std::string& value, uint64_t ms = 20'000) {
    return follow_until([&] { return get(key) == value; }, ms);
  }

  std::string get(const std::string& key) {
    return data()->run(std::vector<std::string>{"GET", key}).text;
  }

  World& world;
  size_t node;
};

struct Followed {
  explicit Followed(const Setup& setup = {.is_unsplit = true}) : cluster(setup) {
    REQUIRE(reader.sees("x", ""));
  }

  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  Reader reader{cluster.world(), kCoordinator};
};

// Nodes without fixed roles. One node is standalone.
struct Site {
  explicit Site(size_t nodes, const std::string& ttl = "0")
      : world({.nodes = nodes,
               .is_cluster = nodes > 1,
               .shares_data = nodes > 1,
               .settings = {{"protected-mode", "no"},
                            {"appendfsync", "no"},
                            {"repl-backlog-ttl", ttl}},
               .partitions = 1}) {
    world.start();
    run(nodes > 1 ? 5'000 : 100);
    REQUIRE(reader.sees("x", ""));
  }

  void run(uint64_t ms) { world.queue().run_until(world.now_us() + ms * 1'000); }

  void ask(const std::string& command, size_t node = 0) {
    client.ask(node, command);
    for (int i = 0; i < 500 && client.received.empty(); ++i) run(10);
    INFO(client.received);
    REQUIRE(client.received.find_first_of("+:") == 0);
  }

  server::LocalJournal& journal(size_t node) {
    return world.machine(node).node()->storage().journal();
  }

  World world;
  Asker client{world};
  Reader reader{world, 0};
};

TEST_CASE("journal: a write at ONE is served only when a quorum has it", "[sim][stories]") {
  tell("journal: uncommitted bytes are served", [] {
    Followed f;
    const Hold& changes = f.cluster.hold<data::Change>(kSequencer, kReplicas);
    f.client.expect("CONSISTENCY ONE INCR x", "1");
    const bool is_early = f.reader.sees("x", "1", 300);
    f.cluster.release(changes);
    REQUIRE(f.reader.sees("x", "1"));
    return !is_early;
  });
}

TEST_CASE("journal: a pipeline of writes at the primary is one change", "[sim][stories]") {
  Followed f;
  Connection& local = f.cluster.connect(kSequencer);
  const std::vector<std::string> writes(8, "INCR x");
  std::string values;  // that the follower gets, with a semicolon after each transaction
  f.reader.set_listener([&values](const auto& commands) {
    for (const auto& words : commands) {
      if (words.front() == "SET") values += words[2];
    }
    if (!values.empty() && values.back() != ';') values += ';';
  });
  SECTION("unless another command would have to wait behind it") {
    std::vector<std::string> mixed = writes;
    mixed.emplace_back("MGET y z");
    local.send_pipeline(mixed);
    CHECK_THAT(local.replies(), Catch::StartsWith("1, 2, 3, 4, 5, 6, 7, 8, "));
    CHECK(local.info_field("request_bundles") == 0);
  }
  SECTION("which runs once, whether a failover keeps or loses it") {
    const bool is_lost = GENERATE(false, true);
    const Hold& hold = is_lost ? f.cluster.hold<data::Change>(kSequencer, {kReplica1})
                               : f.cluster.hold<data::Acknowledged, data::Acknowledgements>(
                                     kReplica1, {kSequencer});
    const Hold& other = f.cluster.hold<data::Change>(kSequencer, {kReplica2});
    local.send_pipeline(writes);
    REQUIRE_FALSE(local.has_reply());
    f.cluster.set_primary("", kReplica1);
    f.cluster.release(hold);
    f.cluster.release(other);
    CHECK(local.replies() == "1, 2, 3, 4, 5, 6, 7, 8");
    CHECK(local.info_field("request_bundle_commands") == 8);
  }
  f.client.expect("INCR x", "9");
  CHECK(f.reader.sees("x", "9"));
  CHECK(values == "1;2;3;4;5;6;7;8;9;");
  CHECK(f.reader.full_copies() == 1);
}

TEST_CASE("journal: the owner confirms only bytes that equal its own", "[sim][stories]") {
  tell("journal: a replica's bytes are served unchecked", [] {
    Site owner(1);
    Site diverged(1);
    owner.ask("SET x kept");
    diverged.ask("SET x lost");
    server::JournalRequest read{.action = server::JournalRequest::Action::read,
                                .id = owner.reader.id(),
                                .bytes_max = 1'000};
    const std::string bytes = owner.journal(0).read_unconfirmed(read);
    REQUIRE(owner.journal(0).serve(read).confirms_local);
    REQUIRE(diverged.journal(0).read_unconfirmed(read).size() == bytes.size());
    return owner.journal(0).serve(read).bytes == bytes;
  });
}

TEST_CASE("journal: a power cut of all nodes makes a new id", "[sim][stories]") {
  const auto story = [](size_t nodes) {
    Site site(nodes);
    site.run(1'000);
    // A power cut may by chance keep all that was not fsynced.
    for (int cuts = 0; cuts == 0 || site.client.received == ":4\r\n"; ++cuts) {
      REQUIRE(cuts < 20);
      site.ask("DEL x");
      REQUIRE(site.reader.sees("x", ""));
      for (size_t i = 0; i < nodes; ++i) site.ask("SAVE", i);
      for (int i = 0; i < 20; ++i) site.ask("SET x " + std::string(1'000, 'o'));
      site.ask("SET x lost");
      REQUIRE(site.reader.sees("x", "lost"));
      site.reader.close();
      for (size_t i = 0; i < nodes; ++i) site.world.machine(i).cut_power();
      site.run(1);
      for (size_t i = 0; i < nodes; ++i) site.world.machine(i).heal();
      site.run(6'000);
      site.ask("STRLEN x");
    }
    // The journal grows past the follower's offset again.
    for (int i = 0; i < 22; ++i) site.ask("SET y " + std::string(1'000, 'n'));
    site.ask("SET z end");
    REQUIRE(site.reader.sees("z", "end"));
    REQUIRE(site.reader.get("x") != "lost");
    return site.reader.problems().empty();
  };
  tell("journal: a restart keeps the id", [&] { return story(1); });
  tell("journal: a loss keeps the id", [&] { return story(3); });
}

TEST_CASE("journal: a follower resumes after restarts that it has missed", "[sim][stories]") {
  const size_t nodes = GENERATE(1U, 3U);
  Site site(nodes);
  site.reader.close();
  for (const auto stop : {&Machine::kill, &Machine::stop_cleanly, &Machine::kill}) {
    site.ask("INCR x");
    for (size_t i = 0; i < nodes; ++i) (site.world.machine(i).*stop)();
    site.run(3'000);
    for (size_t i = 0; i < nodes; ++i) site.world.machine(i).heal();
    site.run(5'000);
  }
  CHECK(site.reader.sees("x", "3"));
  CHECK(site.reader.full_copies() == 1);
  CHECK(site.reader.problems().empty());
}

TEST_CASE("journal: 100 failovers cause no full copy", "[sim][stories]") {
  Site site(3);
  const std::string id = site.reader.id();
  for (size_t round = 1; round <= 100; ++round) {
    Machine& owner = *machine_of(site.world, newest_map(site.world)->partitions[0].primary.node);
    site.reader.node = (owner.index() + 1 + round % 2) % 3;
    round % 4 == 0 ? owner.cut_power() : owner.kill();
    site.ask("APPEND x .", site.reader.node);
    owner.heal();
    REQUIRE(site.reader.sees("x", std::string(round, '.')));
    REQUIRE(site.reader.follow_until(
        [&] { return owner.is_serving() && copies_in_disorder(site.world).empty(); }));
  }
  CHECK(site.reader.full_copies() == 1);
  CHECK(site.reader.id() == id);
  CHECK(site.reader.problems().empty());
}

TEST_CASE("journal: it ends after repl-backlog-ttl without a follower", "[sim][stories]") {
  const size_t nodes = GENERATE(1U, 3U);
  Site site(nodes, "3");
  const std::string id = site.reader.id();
  CHECK_FALSE(site.reader.sees("x", "never", 6'000));
  CHECK(site.journal(0).status().header.id == id);
  site.reader.close();
  site.run(7'000);
  site.ask("SET x 1");
  for (size_t i = 0; i < nodes; ++i) {
    CHECK_FALSE(site.journal(i).is_on());
    CHECK(site.world.machine(i).node()->storage().outbox().text() == nullptr);
  }
  CHECK(site.reader.sees("x", "1"));
  CHECK(site.reader.id() != id);
}

TEST_CASE("journal: the search's follower finds an inexact full copy", "[sim]") {
  check_fails_only_with(
      {{"followers: a copy's offset is read after its snapshot began"}},
      options_of({"--search", "--follower", "yes", "--scenario", "none", "--partitions", "1",
                  "--split", "no", "--nodes", "3", "--faults", "kill", "--time", "10s"}),
      {.checker = "journal"});
}

TEST_CASE("journal: the search's follower finds a misplaced write", "[sim]") {
  check_fails_only_with(
      {{"journal: a write lacks its SELECT"}},
      options_of({"--search", "--follower", "yes", "--scenario", "none", "--partitions", "1",
                  "--nodes", "3", "--database", "1", "--faults", "kill", "--time", "10s"}),
      {.checker = "journal"});
}

}  // namespace quoris::sim::stories::journal_test
