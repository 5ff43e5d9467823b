// Runs that are watched, without sockets: orders are given whenever the show lets somebody in.
#include "sim/live/show.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "tests/sim/runs.h"

namespace quoris::sim::show_test {
namespace {

// Somebody who watches. `act` is called whenever he is let in, and ends the show at last.
class Visit {
 public:
  using Act = std::function<void(Visit& visit)>;

  Visit(const SimOptions& options, Act act)
      : act_(std::move(act)),
        show_(options, {.clock = clock_,
                        .serve = [this](uint64_t us) { serve(us); },
                        .wake = [] {},
                        .print = [this](std::string_view line) { printed.emplace_back(line); }}) {
    clock_.set_cost_of_look(5);  // so that he is let in while time flies
    show_.run();
  }

  // The answer: empty if it was followed.
  std::string order(std::string_view line) {
    const auto words = split_arguments(line).value();
    const std::vector<std::string_view> views(words.begin(), words.end());
    const Status done = show_.take_order(views);
    return done ? std::string() : done.error().message;
  }

  [[nodiscard]] std::string status() { return show_.status(); }

  [[nodiscard]] uint64_t time_us() { return parse_uint64(member("time_us")).value(); }

  // A text without its quotes, or a number.
  [[nodiscard]] std::string member(std::string_view name) {
    const std::string text = status();
    const std::string begin = fmt::format("\"{}\":", name);
    const size_t at = text.find(begin);
    REQUIRE(at != std::string::npos);
    const std::string_view rest = std::string_view(text).substr(at + begin.size());
    if (rest.starts_with('"')) return std::string(rest.substr(1, rest.find('"', 1) - 1));
    return std::string(rest.substr(0, rest.find_first_of(",}")));
  }

  [[nodiscard]] bool is_over() { return member("mode") == "over"; }

  void leave() { show_.close(); }

  size_t times = 0;  // that he was let in
  std::vector<std::string> printed;

 private:
  void serve(uint64_t us) {
    outside_.advance_to(clock_.now_us() + std::min<uint64_t>(us, 10'000));
    ++times;
    REQUIRE(times < 1'000'000);
    act_(*this);
  }

  EventQueue outside_;
  SimClock clock_{outside_};
  Act act_;
  Show show_;
};

SimOptions shown(std::vector<std::string> arguments, const std::string& time = "10s") {
  arguments.insert(arguments.end(), {"--time", time, "--serve", "8080"});
  return options_of(std::move(arguments));
}

std::string verdict(const SimReport& report) {
  INFO(complaints_of(report));
  CHECK(report.passed());
  return fmt::format("seed {} passed, hash {:016x}", report.seed, report.hash);
}

TEST_CASE("show: whoever watches, stops and steps through a run, it is the same", "[sim][live]") {
  const std::string kind = GENERATE("--shared", "--alone");
  const SimOptions options = shown({kind, "--seed", "3"});
  const std::vector<std::string> orders = {"SPEED 10",  "PAUSE", "STEP 37",  "LOOK 2",
                                           "STEP NEXT", "RUN",   "STEP 0.5", "LOOK ANY",
                                           "SPEED MAX", "RUN"};
  Visit visit(options, [&](Visit& self) {
    if (self.is_over()) return self.leave();
    CHECK(self.order(orders[self.times % orders.size()]).empty());
  });
  CHECK(visit.times > 20);
  CHECK(visit.printed == std::vector{verdict(run_simulation(options, 3))});
}

TEST_CASE("show: while time stands still nothing happens, and a step is as long as was asked",
          "[sim][live]") {
  size_t stops = 0;
  std::string seen;
  Visit visit(shown({"--faults", "none"}), [&](Visit& self) {
    if (self.times == 1) CHECK(self.time_us() == 0);
    if (self.times == 2) CHECK(self.order("GOTO 2.5").empty());
    if (self.member("mode") != "still") return;
    ++stops;
    if (stops == 1) {
      CHECK(self.time_us() == 2'500'000);
      seen = self.status();
    } else if (stops == 2) {
      CHECK(self.status() == seen);
      CHECK(self.order("STEP 100").empty());
    } else {
      CHECK(self.time_us() == 2'600'000);
      self.leave();
    }
  });
  CHECK(stops == 3);
}

TEST_CASE("show: what is done by hand is repeated by the command that is shown", "[sim][live]") {
  const std::vector<std::pair<uint64_t, std::string>> acts = {
      {4'000'000, "KILL 1"}, {5'400'000, "CUT 3"},   {5'500'000, "MEND 3"},
      {7'000'000, "STOP 2"}, {7'000'000, "START 1"}, {11'900'000, "CUT 1"}};
  const std::string faults = GENERATE("none", "all");
  size_t next = 0;
  std::string command;
  Visit visit(shown({"--shared", "--seed", "5", "--faults", faults}, "20s"), [&](Visit& self) {
    if (self.is_over()) {
      command = self.member("command");
      return self.leave();
    }
    if (self.member("mode") != "still" && self.times > 1) return;
    if (next == acts.size()) {
      CHECK(self.order("SPEED MAX").empty());
      CHECK(self.order("RUN").empty());
    } else if (self.time_us() < acts[next].first) {
      const uint64_t left_us = acts[next].first - self.time_us();
      CHECK(self.order(fmt::format("STEP {}", left_us / 1'000)).empty());
    } else {
      const std::string answer = self.order(acts[next++].second);  // a fault may be in its way
      if (faults == "none") CHECK(answer.empty());
    }
  });
  INFO(command);
  const auto words = split_arguments(command).value();
  const SimOptions again = options_of({words.begin() + 2, words.end()});
  CHECK(!again.acts.empty());
  if (faults == "none") {
    CHECK(format_acts(again.acts) ==
          "kill:1@4.000000,cut:3@5.400000,mend:3@5.500000,stop:2@7.000000,start:1@7.000000,"
          "cut:1@11.900000");
  }
  CHECK(visit.printed == std::vector{verdict(run_simulation(again, 5))});
}

TEST_CASE("show: a killed node stays away until it is started", "[sim][live]") {
  size_t stops = 0;
  const SimOptions options = shown({"--faults", "none", "--shared"}, "30s");
  Visit visit(options, [&](Visit& self) {
    const std::string status = self.status();
    const auto shows = [&status](std::string_view text) {
      return status.find(text) != std::string::npos;
    };
    if (self.times == 1) CHECK(self.order("GOTO 3").empty());
    if (!shows(R"("mode":"still")")) return;
    ++stops;
    if (stops == 1) {
      CHECK(shows(R"("node":"n1","user")"));
      CHECK(self.order("START 1") == "nobody has killed or stopped the node by hand");
      CHECK(self.order("KILL 1").empty());
      CHECK(self.order("STEP 5000").empty());
    } else if (stops == 2) {
      CHECK(shows(R"("state":"down","kept_down":true)"));
      CHECK(shows(R"("node":"n2","user")"));
      CHECK_FALSE(shows(R"("leader":"n1")"));
      CHECK(self.order("KILL 1") == "the node has no process");
      CHECK(self.order("START 1").empty());
      CHECK(self.order("STEP 5000").empty());
    } else {
      CHECK_FALSE(shows(R"("state":"down")"));
      CHECK(shows(R"("node":"n1","user")"));
      self.leave();
    }
  });
  CHECK(stops == 3);
}

TEST_CASE("show: another seed begins another run, and once more the same", "[sim][live]") {
  const SimOptions options = shown({"--nodes", "1", "--faults", "none"});
  Visit visit(options, [&](Visit& self) {
    const std::string run = self.member("run");
    if (run == "1") {
      CHECK(self.order("SEED 18446744073709551614").empty());
    } else if (run == "2") {
      CHECK(self.member("seed") == "18446744073709551614");
      CHECK(self.order("SEED 8").empty());
      CHECK(self.order("SPEED MAX").empty());
    } else if (self.is_over()) {
      CHECK(self.order("RUN") == "the run is over; AGAIN and SEED start another one");
      if (run == "4") return self.leave();
      CHECK(self.order("AGAIN").empty());
    }
  });
  const std::string expected = verdict(run_simulation(options, 8));
  CHECK(visit.printed == std::vector{expected, expected});
}

TEST_CASE("show: orders that can't be followed are refused with a reason", "[sim][live]") {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"", "SIM takes one of: RUN, PAUSE, STEP ms|NEXT, "},
      {"FLY", "SIM takes one of: "},
      {"RUN fast", "SIM takes one of: "},
      {"STEP", "SIM takes one of: "},
      {"STEP 0", "'0' is not allowed; a step is a number of milliseconds, or NEXT"},
      {"STEP -5", "'-5' is not allowed"},
      {"STEP nan", "'nan' is not allowed"},
      {"STEP 1e300", "'1e300' is not allowed"},
      {"GOTO x", "a time is a number of seconds"},
      {"SPEED 0.01", "a speed is a number from 0.1 to 100, or MAX"},
      {"SPEED inf", "'inf' is not allowed"},
      {"KILL 0", "nodes have numbers from 1 to 1"},
      {"KILL 2", "nodes have numbers from 1 to 1"},
      {"LOOK n1", "'n1' is not allowed"},
      {"MEND 1", "nobody has cut the node off by hand"},
      {"SEED x", "a seed is a number below"},
  };
  Visit visit(shown({"--nodes", "1", "--faults", "none"}), [&](Visit& self) {
    if (self.times < 10) return;
    for (const auto& [order, expected] : cases) {
      const std::string answer = self.order(order);
      INFO(order << ": " << answer);
      CHECK(answer.find(expected) != std::string::npos);
    }
    self.leave();
  });
  CHECK(visit.printed.empty());
}

}  // namespace
}  // namespace quoris::sim::show_test
