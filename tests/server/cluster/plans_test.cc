// The pure plans, driven by hand.
#include <catch2/catch.hpp>

#include "admin/rows/rows.h"
#include "cluster/member/contract/timing.h"
#include "command/errors.h"
#include "routing/node_queries.h"
#include "routing/remote_request.h"
#include "routing/scatter_plans.h"
#include "routing/search/drop_plan.h"
#include "routing/wait_plans.h"
#include "tests/fails_with.h"

namespace quoris::server::plans_test {
namespace {

using Strings = std::vector<std::string>;

const command::CommandTable& table() {
  static const command::CommandTable made(command_families());
  return made;
}

struct CountingRng final : Rng {
  uint64_t next() override { return ++count * 0x9E3779B97F4A7C15; }

  void secret_bytes(std::span<std::byte> /*out*/) override {}

  uint64_t count = 0;
};

// Four partitions. The keys b, c, d and a lie in partitions 0, 1, 2 and 3.
struct Planning {
  Planning() {
    map.partitions.resize(4);
    for (topology::Partition& partition : map.partitions) {
      partition.replicas = {NodeNumber{1}, NodeNumber{2}, NodeNumber{3}};
      partition.primary.node = NodeNumber{1};
    }
  }

  void start(std::unique_ptr<Plan> made) {
    plan = std::move(made);
    last = plan->start(context);
  }

  void scatter(const std::vector<std::string_view>& words, ReplicaFilter filter = {},
               Batching batching = Batching::never) {
    start(plan_scatter(*table().find_request(words), words,
                       {.filter = std::move(filter), .batching = batching}));
  }

  void answer(const Strings& replies) {
    std::vector<Response> responses(replies.size());
    for (size_t i = 0; i < replies.size(); ++i) responses[i].reply = replies[i];
    last = plan->next(context, responses);
  }

  [[nodiscard]] const std::vector<Request>& requests() const {
    if (const auto* const batched = std::get_if<step::SendSplitRead>(&last))
      return batched->requests;
    return std::get<step::Send>(last).requests;
  }

  // Each request as "partition: words".
  [[nodiscard]] Strings sent() const {
    Strings all;
    for (const Request& request : requests()) {
      std::vector<std::string_view> words;
      RemoteRequestReader(request.command.content).words(words);
      all.push_back(std::to_string(raw(request.command.partition)) + ':');
      for (const std::string_view word : words) all.back().append(" ").append(word);
    }
    return all;
  }

  [[nodiscard]] std::string reply() const { return std::get<step::Reply>(last).bytes; }

  ForwardedCaller client{"", ""};
  topology::ClusterMap map;
  CountingRng rng;
  KeyLayout key_layout;
  PlanContext context{
      .client = client, .levels = {}, .map = map, .key_layout = key_layout, .rng = rng};
  std::unique_ptr<Plan> plan;
  Step last;
};

}  // namespace

TEST_CASE("plans: exactly the scattered rows say how they split", "[server]") {
  for (const auto& family : command_families()) {
    for (const command::CommandSpec& spec : family) {
      INFO(spec.name);
      CHECK((spec.routing == command::Routing::scattered) == (spec.split != command::Split::none));
      if (spec.blind_write != command::BlindWrite::none) CHECK(spec.has(command::write));
    }
  }
}

TEST_CASE_METHOD(Planning, "plans: MGET restores the order of its keys", "[server]") {
  scatter({"MGET", "a", "b", "c", "{b}2"}, [](std::string_view key) { return key != "c"; });
  CHECK(sent() == Strings{"0: MGET b {b}2", "1: MGET c", "3: MGET a"});
  CHECK(requests()[0].command.has_keys);
  CHECK(requests()[1].command.key.empty());
  CHECK(requests()[2].command.key == "a");
  CHECK_FALSE(plan->holds_connection());
  answer({"*2\r\n$2\r\n\r\n\r\n$-1\r\n", "*1\r\n_\r\n", "*1\r\n$1\r\nA\r\n"});
  CHECK(reply() == "*4\r\n$1\r\nA\r\n$2\r\n\r\n\r\n_\r\n$-1\r\n");
}

TEST_CASE_METHOD(Planning, "plans: a batched MGET asks each primary, or else each partition",
                 "[server]") {
  map.members.resize(3);
  map.partitions[1].primary.node = NodeNumber{2};
  scatter({"MGET", "a", "c", "b"}, {}, Batching::if_cheaper);
  CHECK(sent() == Strings{"3: MGET a b", "1: MGET c"});
  CHECK(requests()[0].command.batched == std::vector{PartitionIndex{3}, PartitionIndex{0}});
  SECTION("the primaries answer") { answer({"*2\r\n$1\r\nA\r\n$1\r\nB\r\n", "*1\r\n$1\r\nC\r\n"}); }
  SECTION("it is repeated") {
    answer({});
    CHECK(sent() == Strings{"0: MGET b", "1: MGET c", "3: MGET a"});
    answer({"*1\r\n$1\r\nB\r\n", "*1\r\n$1\r\nC\r\n", "*1\r\n$1\r\nA\r\n"});
  }
  CHECK(reply() == "*3\r\n$1\r\nA\r\n$1\r\nC\r\n$1\r\nB\r\n");
}

TEST_CASE_METHOD(Planning, "plans: MSET keeps the order of a repeated key", "[server]") {
  context.levels.write = Level::any;
  scatter({"MSET", "a", "2", "b", "x", "a", "1"});
  CHECK(sent() == Strings{"0: MSET b x", "3: MSET a 2 a 1"});
  CHECK(requests()[0].command.write == Level::quorum);
  answer({"+OK\r\n", "-OOM full\r\n"});
  CHECK(reply().starts_with("-UNCERTAIN"));
  scatter({"MSET", "a", "1", "b"});
  CHECK(reply().starts_with("-ERR wrong number of arguments"));
}

TEST_CASE_METHOD(Planning, "plans: commands without keys ask their scope", "[server]") {
  scatter({"DBSIZE"});
  answer({":1\r\n", ":0\r\n", ":20\r\n", ":3\r\n"});
  CHECK(reply() == ":24\r\n");
  context.only_primary = NodeNumber{2};
  scatter({"KEYS", "*"});
  CHECK(reply() == "*0\r\n");
  map.partitions[2].primary.node = NodeNumber{2};
  scatter({"FLUSHALL"});
  CHECK(sent() == Strings{"2: FLUSHALL"});
}

TEST_CASE_METHOD(Planning, "plans: SCAN resumes in the partition where it stopped", "[server]") {
  const std::string empty = "*2\r\n$1\r\n0\r\n*0\r\n";
  scatter({"SCAN", "0"});
  answer({empty, "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nc\r\n", "*2\r\n$1\r\n7\r\n*1\r\n$1\r\nd\r\n",
          "*2\r\n$1\r\n0\r\n*1\r\n$1\r\na\r\n"});
  const std::string cursor = std::to_string((uint64_t{2} << 48) + 7);
  CHECK(reply() == "*2\r\n$15\r\n" + cursor + "\r\n*2\r\n$1\r\nc\r\n$1\r\nd\r\n");
  scatter({"SCAN", cursor});
  CHECK(sent() == Strings{"2: SCAN 7", "3: SCAN 0"});
  answer({empty, empty});
  CHECK(reply() == empty);
}

TEST_CASE_METHOD(Planning, "plans: SCAN asks the partitions that its COUNT needs", "[server]") {
  using Counts = std::vector<std::optional<size_t>>;
  const auto asked = [&](const Counts& counts) {
    const std::vector<std::string_view> words{"SCAN", "0"};
    const auto count_keys = [counts](PartitionIndex partition) { return counts[raw(partition)]; };
    start(plan_scatter(*table().find_request(words), words, {.count_keys = count_keys}));
    return requests().size();
  };
  CHECK(asked({500, 500, 500, 500}) == 1);
  CHECK(asked({0, 0, 500, 500}) == 3);
  CHECK(asked({5, std::nullopt, 5, 5}) == 3);
  CHECK(asked({1, 1, 1, 1}) == 4);
}

TEST_CASE_METHOD(Planning, "plans: RANDOMKEY gives up on partitions that empty", "[server]") {
  const Strings sizes{":0\r\n", ":0\r\n", ":9\r\n", ":0\r\n"};
  scatter({"RANDOMKEY"});
  for (int i = 0; i < 5; ++i) {
    answer(sizes);
    CHECK(sent() == Strings{"2: RANDOMKEY"});
    answer({"$-1\r\n"});
  }
  answer(sizes);
  CHECK(reply() == "$-1\r\n");
}

TEST_CASE_METHOD(Planning, "plans: WAIT probes at QUORUM, then at ALL", "[server]") {
  const Strings confirmed(4, ":0\r\n");
  start(plan_replica_wait({.wanted = {.replicas = 3}}));
  answer({":0\r\n", "-NOPRIMARY\r\n", ":0\r\n", ":0\r\n"});
  CHECK(requests().front().command.read == Level::quorum);
  CHECK(plan->timeout_reply() == ":0\r\n");
  answer(confirmed);
  CHECK(requests().front().command.read == Level::all);
  CHECK(plan->timeout_reply() == ":1\r\n");
  answer(confirmed);
  CHECK(std::holds_alternative<step::Pause>(last));
  CHECK(plan->timeout_reply() == ":2\r\n");
}

TEST_CASE_METHOD(Planning, "plans: WAITAOF backs off between its rounds", "[server]") {
  start(plan_replica_wait({.needs_fsync = true, .wanted = {.primaries = 1}}));
  answer(Strings(4, ":0\r\n"));
  for (const uint64_t factor : {1U, 2U, 4U}) {
    CHECK(std::get<step::AskFsync>(last).timeout_us ==
          member::timing().node_query_timeout_us * factor);
    answer({});
    CHECK(std::get<step::Pause>(last).us == 10'000 * factor);
    answer({});
  }
}

TEST_CASE_METHOD(Planning, "plans: WAITCONVERGED polls one partition at a time", "[server]") {
  start(plan_convergence());
  answer({"1", "", "1", ""});
  CHECK(std::holds_alternative<step::Pause>(last));
  answer({});
  CHECK(sent() == Strings{"1:"});
  answer({"1"});
  CHECK(sent() == Strings{"3:"});
  answer({"1"});
  CHECK(reply() == ":1\r\n");
}

TEST_CASE("drop plan: the steps stay with one index, and adapt their size", "[server]") {
  fails_with("search: a drop follows its alias");
  const std::string too_large = '-' + std::string(command::errors::kSequencedTooLarge) + "\r\n";
  const std::vector<std::string_view> words = {"FT.DROP", "alias"};
  Planning planning;
  planning.start(plan_drop(
      Request::of({}, PartitionIndex{4}, false, encode_command(planning.client, words)), words));
  planning.answer({too_large});
  CHECK(planning.sent() == Strings{"4: FT.DROP alias COUNT 1024"});
  planning.answer({too_large});
  planning.answer({"*3\r\n$5\r\nbooks\r\n:512\r\n$2\r\n77\r\n"});
  CHECK(planning.sent() == Strings{"4: FT.DROP books COUNT 521 IFDIGEST 77"});
  planning.answer({"-NOPRIMARY nothing was done\r\n"});
  CHECK(planning.reply().starts_with("-UNCERTAIN some documents"));
}

}  // namespace quoris::server::plans_test
