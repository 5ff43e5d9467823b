#include "monitoring/split/split_advice.h"

#include <catch2/catch.hpp>
#include <functional>

namespace quoris::server::split_advice_test {
namespace {

using Keys = std::vector<std::string>;
// Returns the keys of the request with this number.
using Application = std::function<Keys(const std::string& number, size_t)>;

TrafficSample sample_of(const Application& application, bool is_splittable = false) {
  TrafficSample sample{.requests = 300, .candidates = 300};
  for (size_t i = 0; i < sample.candidates; ++i) {
    sample.sets.push_back(
        {.keys = application(std::to_string(i), i), .is_splittable = is_splittable});
  }
  return sample;
}

KeyLayout layout_of(std::string_view text) {
  const auto layout = KeyLayout::parse(text);
  REQUIRE(layout);
  return *layout;
}

std::string proposal(const Application& application, std::string_view configured = "") {
  return SplitAdvice({sample_of(application)}).propose(layout_of(configured)).text();
}

// Returns a different word of letters for each number.
std::string login(size_t number) {
  return {static_cast<char>('a' + number / 26 % 26), static_cast<char>('a' + number % 26)};
}

Keys bullmq(const std::string& job, size_t i) {
  const std::string queue = i % 2 == 0 ? "bull:mail:" : "bull:pdf:";
  if (i % 3 == 0) return {queue + job + ":lock", queue + job + ":logs"};
  return {queue + "wait", queue + "events", queue + job};
}

Keys unrelated(const std::string& id, size_t /*i*/) { return {"user:" + id, "user:1" + id}; }

TEST_CASE("split advice: each queue or entity gets a group", "[server]") {
  CHECK(proposal(bullmq) == "bull:*:");
  CHECK(proposal([](const std::string& id, size_t) {
          return Keys{"bull:mail:wait", "bull:mail:" + id};
        }) == "bull:*:");
  CHECK(proposal([](const std::string& id, size_t) {
          return Keys{"shop:user:" + id + ":cart", "shop:user:" + id + ":visits"};
        }) == "shop:user:*:");
  CHECK(proposal([](const std::string& id, size_t) {
          return Keys{"t10" + id + "/doc/7/text", "t10" + id + "/doc/7/title"};
        }) == "*/doc/*/");
}

TEST_CASE("split advice: the few names around a queue share one group", "[server]") {
  const Application sidekiq = [](const std::string&, size_t i) -> Keys {
    if (i % 3 == 0) return {"queues", "queue:default"};
    if (i % 3 == 1) return {"queue:high", "queue:default", "queue:low"};
    return {"stat:processed", "stat:processed:2027-01-03", "stat:failed"};
  };
  CHECK(proposal(sidekiq) == "stat: queue:,queues");
  CHECK(proposal([](const std::string& id, size_t) {
          return Keys{"rq:job:" + id, "rq:queue:default"};
        }) == "rq:");
  CHECK(proposal([](const std::string&, size_t) {
          return Keys{"celery",
                      "celery\x06\x16"
                      "3",
                      "unacked", "unacked_index"};
        }) == "celery,unacked");
}

TEST_CASE("split advice: keys that are merely used together get no group", "[server]") {
  CHECK(proposal(unrelated).empty());
  CHECK(proposal([](const std::string& id, size_t) {
          return Keys{"app:user:" + id, "app:user:1" + id};
        }).empty());
  CHECK(proposal([](const std::string&, size_t i) {
          return Keys{"app:user:" + login(i), "app:user:" + login(i + 300)};
        }).empty());
  CHECK(proposal([](const std::string& id, size_t) {
          return Keys{"app:user:" + id, "app:order:" + id};
        }).empty());
  CHECK(proposal([](const std::string& id, size_t) {
          return Keys{"total", "user:" + id};
        }).empty());
  const Application hot_reads = [](const std::string& id, size_t) {
    return Keys{"app:settings", "app:user:" + id};
  };
  CHECK_FALSE(SplitAdvice({sample_of(hot_reads, true)}).propose({}).has_groups());
}

TEST_CASE("split advice: strays change nothing, and configured rules stay", "[server]") {
  const Application with_strays = [](const std::string& id, size_t i) -> Keys {
    if (i < 2) return {"cart:7:items", "cart:7:total"};
    if (i % 50 == 0) return {"bull:mail:wait", "bull:pdf:" + id};
    return bullmq(id, i);
  };
  CHECK(proposal(with_strays) == "bull:*:");
  CHECK(proposal([&with_strays](const std::string& id, size_t i) {
          Keys keys = with_strays(id, i);
          for (std::string& key : keys) key.insert(0, "app:");
          return keys;
        }) == "app:bull:*:");
  CHECK(proposal(bullmq, "rq:") == "bull:*: rq:");
  CHECK(proposal(bullmq, "bull:") == "bull:");
  std::string full = "p0";
  for (size_t i = 1; i < KeyLayout::kPrefixesMax; ++i) full += " p" + std::to_string(i);
  CHECK(proposal(bullmq, full) == full);
}

TEST_CASE("split advice: odd bytes reach neither a rule nor a prefix", "[server]") {
  const std::string odd =
      GENERATE(as<std::string>(), " ", "\r\n", "*", ",", "\"", "\\", "\xff", std::string(1, '\0'));
  const auto application = [&odd](const std::string& id, size_t i) -> Keys {
    if (i % 2 == 0) return {"app:" + odd + ":" + id + ":x", "app:" + odd + ":" + id + ":y"};
    return {odd + "q:" + id + ":x", odd + "q:" + id + ":y", ""};
  };
  const SplitAdvice advice({sample_of(application)});
  CHECK(advice.propose({}).text() == "app:*:*:");
  const auto prefixes = advice.crossing_prefixes({});
  REQUIRE(prefixes.size() == 1);
  CHECK(prefixes[0].text == "app:");
}

TEST_CASE("split advice: shares count each node by its traffic", "[server]") {
  TrafficSample queues = sample_of(bullmq);
  queues.candidates = 3'000;
  queues.requests = 9'000;
  TrafficSample others = sample_of(unrelated);
  others.candidates = others.requests = 1'000;
  const SplitAdvice advice({queues, others, {}, {}});
  CHECK(advice.requests() == 10'000);
  CHECK(advice.crossing_share({}) == Approx(0.4));
  CHECK(advice.crossing_share(layout_of("bull:*:")) == Approx(0.1));
  const auto prefixes = advice.crossing_prefixes({});
  REQUIRE(prefixes.size() == 2);
  CHECK(prefixes[0].text == "bull:");
  CHECK(prefixes[0].share == Approx(0.75));
  CHECK(SplitAdvice({}).crossing_share({}) == 0);
}

TEST_CASE("split advice: hash tags need no group, and no group helps a script without keys",
          "[server]") {
  TrafficSample sample = sample_of([](const std::string& id, size_t) {
    return Keys{"bull:{mail}:wait", "bull:{mail}:" + id};
  });
  CHECK(SplitAdvice({sample}).crossing_share({}) == 0);
  sample = sample_of(bullmq);
  for (KeySet& set : sample.sets) set.is_unplaced = true;
  CHECK(SplitAdvice({sample}).crossing_share(layout_of("*")) == Approx(1));
  CHECK_FALSE(SplitAdvice({sample}).propose({}).has_groups());
}

}  // namespace
}  // namespace quoris::server::split_advice_test
