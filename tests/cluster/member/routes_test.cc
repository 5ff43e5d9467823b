#include "cluster/member/routes.h"

#include <algorithm>
#include <catch2/catch.hpp>

namespace quoris::member {
namespace {

constexpr NodeNumber kFirst{1};
constexpr NodeNumber kSecond{2};
constexpr NodeNumber kThird{3};
constexpr NodeNumber kFourth{4};

// Members and the links between them. Words arrive at once, and in order.
struct Country {
  explicit Country(uint16_t members) {
    for (uint16_t i = 1; i <= members; ++i) {
      topology::Member member;
      member.number = NodeNumber{i};
      member.state = topology::MemberState::up;
      map.members.push_back(member);
    }
    for (const topology::Member& member : map.members) {
      const NodeNumber from = member.number;
      routes.emplace(from, Routes({.number = from, .boot = BootNumber{1}}, map,
                                  [this, from](NodeNumber to, const Notification& notification) {
                                    if (!links.contains({from, to})) return false;
                                    ++words;
                                    if (loses.contains({from, to})) return true;
                                    static_cast<void>(routes.at(to).take(from, notification));
                                    return true;
                                  }));
    }
  }

  void link(NodeNumber a, NodeNumber b, bool is_up = true) {
    for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
      if (is_up) {
        links.emplace(from, to);
      } else {
        links.erase({from, to});
      }
      routes.at(from).on_link(to, is_up);
    }
  }

  void pass(uint64_t ms) {
    for (const uint64_t end_us = now_us + ms * 1'000; now_us < end_us;) {
      now_us += 25'000;
      for (auto& [node, each] : routes) each.tick(now_us);
    }
  }

  [[nodiscard]] std::vector<std::string> arrived(NodeNumber at) {
    std::vector<std::string> parts;
    for (Routes::Arrived& one : routes.at(at).take_frames()) parts.push_back(one.frame.parts);
    return parts;
  }

  topology::ClusterMap map;
  std::map<NodeNumber, Routes> routes;
  std::set<std::pair<NodeNumber, NodeNumber>> links;
  std::set<std::pair<NodeNumber, NodeNumber>> loses;
  size_t words = 0;
  uint64_t now_us = 1'000'000;
};

using Texts = std::vector<std::string>;
using News = std::vector<std::pair<NodeNumber, bool>>;

data::Frame turn_of(const std::string& parts) {
  data::Frame turn;
  turn.parts = parts;
  return turn;
}

// The first and the second have lost their link.
struct Cut : Country {
  Cut() : Country(3) {
    link(kFirst, kThird);
    link(kSecond, kThird);
    pass(200);
  }

  Routes& first = routes.at(kFirst);
};

}  // namespace

TEST_CASE("routes: two members without a link talk by way of a third", "[member]") {
  Cut cut;
  REQUIRE(cut.first.has(kSecond));
  CHECK(cut.routes.at(kSecond).has(kFirst));
  CHECK_FALSE(cut.first.has(kThird));
  CHECK(cut.first.all() == std::vector{std::pair(kSecond, kThird)});
  CHECK(cut.first.take_route_changes() == News{{kSecond, true}});
  CHECK(cut.first.send(kSecond, turn_of("a")));
  CHECK(cut.first.send(kSecond, turn_of("b")));
  cut.first.notify(kSecond, {.subject = "c", .text = {}});
  CHECK(cut.arrived(kSecond) == Texts{"a", "b"});
  CHECK(cut.routes.at(kSecond).take_notifications().at(0).subject == "c");
  // Their own link takes the route's place.
  cut.link(kFirst, kSecond);
  CHECK_FALSE(cut.first.has(kSecond));
  cut.pass(200);
  CHECK(cut.first.take_route_changes().empty());
  const size_t words = cut.words;
  cut.pass(1'000);
  CHECK(cut.words == words);
}

TEST_CASE("routes: behind a lost frame nothing counts until all is sent again", "[member]") {
  Cut cut;
  CHECK(cut.first.send(kSecond, turn_of("a")));
  static_cast<void>(cut.first.take_route_changes());
  cut.loses.emplace(kThird, kSecond);
  CHECK(cut.first.send(kSecond, turn_of("b")));
  cut.loses.clear();
  CHECK(cut.first.send(kSecond, turn_of("c")));
  CHECK(cut.arrived(kSecond) == Texts{"a"});
  cut.pass(200);
  CHECK(cut.first.take_route_changes() == News{{kSecond, true}});
  CHECK(cut.first.send(kSecond, turn_of("b, c")));
  CHECK(cut.arrived(kSecond) == Texts{"b, c"});
  // One that made no sense is sent again as well.
  cut.routes.at(kSecond).reject(kFirst);
  cut.pass(200);
  CHECK(cut.first.take_route_changes() == News{{kSecond, true}});
}

TEST_CASE("routes: a way that is lost is told, and another one found", "[member]") {
  Country country(4);
  country.link(kFirst, kThird);
  country.link(kSecond, kThird);
  country.pass(200);
  Routes& first = country.routes.at(kFirst);
  REQUIRE(first.has(kSecond));
  country.link(kFirst, kThird, false);
  CHECK_FALSE(first.has(kSecond));
  CHECK(first.take_route_changes() == News{{kSecond, true}, {kSecond, false}});
  country.link(kFirst, kFourth);
  country.link(kSecond, kFourth);
  country.pass(200);
  REQUIRE(first.has(kSecond));
  // The relay goes on, and the member at the end says nothing.
  country.loses.emplace(kFourth, kSecond);
  country.pass(1'500);
  CHECK_FALSE(first.has(kSecond));
}

TEST_CASE("routes: none is looked for to a member that is down", "[member]") {
  Country country(3);
  country.map.find(kSecond)->state = topology::MemberState::down;
  country.link(kFirst, kThird);
  country.pass(1'000);
  CHECK(country.words == 0);
}

TEST_CASE("routes: no way leads over two members", "[member]") {
  Country country(4);
  country.link(kFirst, kSecond);
  country.link(kSecond, kThird);
  country.link(kThird, kFourth);
  country.pass(1'000);
  CHECK(country.routes.at(kFirst).has(kThird));
  CHECK_FALSE(country.routes.at(kFirst).has(kFourth));
}

TEST_CASE("routes: so much is on its way, and no more", "[member]") {
  Cut cut;
  // Answers to probes are lost.
  cut.loses.emplace(kThird, kFirst);
  const data::Frame large = turn_of(std::string(Routes::kWindowBytes / 4, 'x'));
  size_t sent = 0;
  while (sent < 100 && cut.first.send(kSecond, large)) ++sent;
  CHECK(sent == 5);
  cut.loses.clear();
  cut.pass(200);
  CHECK(cut.first.send(kSecond, large));
}

TEST_CASE("routes: words of others are left alone, and nonsense is passed over", "[member]") {
  Cut cut;
  CHECK_FALSE(
      cut.first.take(kThird, {.kind = Notification::Kind::report, .subject = {}, .text = "x"}));
  const std::string state("\x80\x00", 2);
  CHECK(cut.first.take(kThird,
                       {.kind = Notification::Kind::report, .subject = "?", .text = state + "?"}));
  CHECK(cut.arrived(kFirst).empty());
}

}  // namespace quoris::member
