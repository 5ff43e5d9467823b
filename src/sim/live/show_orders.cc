// Show: what watchers may ask for.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>

#include "base/text.h"
#include "base/units.h"
#include "sim/live/show.h"
#include "sim/world.h"

namespace quoris::sim {

namespace {

constexpr std::string_view kFastest = "max";
constexpr std::string_view kNext = "next";
constexpr std::string_view kAny = "any";

// Where nothing happens the next event may be the end of all faults.
constexpr uint64_t kSeekMaxUs = 10 * kUsPerSecond;

Error refusal(std::string_view value, std::string_view allowed) {
  return {Errc::invalid_argument, fmt::format("'{}' is not allowed; {}", value, allowed)};
}

// A number with up to three decimals, in thousandths. Nothing: it is none, or not in between.
std::optional<uint64_t> thousandths(std::string_view text, uint64_t low, uint64_t high) {
  const double value = parse_double(text).value_or(-1) * 1'000;
  if (!(value >= 0 && value <= static_cast<double>(high))) return std::nullopt;
  const auto found = static_cast<uint64_t>(std::llround(value));
  if (found < low) return std::nullopt;
  return found;
}

}  // namespace

struct Show::Order {
  std::string_view name;
  std::string_view argument;  // as errors show it; empty: there is none
  Status (*run)(Show& show, std::string_view argument);
};

Status Show::take_order(std::span<const std::string_view> words) {
  has_watchers_ = true;
  static constexpr auto kOrders = std::to_array<Order>({
      {"run", "", [](Show& show, std::string_view) { return show.run_on(); }},
      {"pause", "",
       [](Show& show, std::string_view) {
         show.pace_.stand_still();
         return ok();
       }},
      {"step", "ms|NEXT", [](Show& show, std::string_view length) { return show.step(length); }},
      {"goto", "seconds", [](Show& show, std::string_view to) { return show.go_to(to); }},
      {"speed", "factor|MAX", [](Show& show, std::string_view by) { return show.set_speed(by); }},
      {"kill", "node",
       [](Show& show, std::string_view node) { return show.do_by_hand(ActKind::kill, node); }},
      {"stop", "node",
       [](Show& show, std::string_view node) { return show.do_by_hand(ActKind::stop, node); }},
      {"start", "node",
       [](Show& show, std::string_view node) { return show.do_by_hand(ActKind::start, node); }},
      {"cut", "node",
       [](Show& show, std::string_view node) { return show.do_by_hand(ActKind::cut, node); }},
      {"mend", "node",
       [](Show& show, std::string_view node) { return show.do_by_hand(ActKind::mend, node); }},
      {"look", "node|ANY", [](Show& show, std::string_view node) { return show.look_at(node); }},
      {"again", "", [](Show& show, std::string_view) { return show.begin_again(); }},
      {"seed", "number", [](Show& show, std::string_view seed) { return show.begin_seed(seed); }},
  });
  const std::string name = words.empty() ? std::string() : to_lower(words[0]);
  const auto* const order = std::ranges::find(kOrders, name, &Order::name);
  if (order == kOrders.end() || words.size() != (order->argument.empty() ? 1 : 2)) {
    std::string known;
    for (const Order& each : kOrders) {
      known += fmt::format("{}{}{}{}", known.empty() ? "" : ", ", to_upper(each.name),
                           each.argument.empty() ? "" : " ", each.argument);
    }
    return Error{Errc::invalid_argument, "SIM takes one of: " + known};
  }
  Status done = order->run(*this, words.size() == 1 ? std::string_view() : words[1]);
  edge_.wake();
  return done;
}

// --- time ----------------------------------------------------------------------------------------

Status Show::check_goes_on() const {
  if (!report_) return ok();
  return Error{Errc::invalid_argument, "the run is over; AGAIN and SEED start another one"};
}

Status Show::run_on() {
  if (Status goes_on = check_goes_on(); !goes_on) return goes_on;
  pace_.run();
  return ok();
}

Status Show::step(std::string_view length) {
  if (Status goes_on = check_goes_on(); !goes_on) return goes_on;
  if (equals_ignoring_case(length, kNext)) {
    pace_.seek_news(pace_.time_us() + kSeekMaxUs);
    return ok();
  }
  const std::optional<uint64_t> us = thousandths(length, 1, SimOptions::kTimeMaxUs);
  if (!us) return refusal(length, "a step is a number of milliseconds, or NEXT");
  pace_.go_to(pace_.time_us() + *us);
  return ok();
}

Status Show::go_to(std::string_view seconds) {
  if (Status goes_on = check_goes_on(); !goes_on) return goes_on;
  const std::optional<uint64_t> ms = thousandths(seconds, 0, SimOptions::kTimeMaxUs / kUsPerMs);
  if (!ms) return refusal(seconds, "a time is a number of seconds");
  if (*ms * kUsPerMs < pace_.time_us()) {
    return refusal(seconds, "that time has passed; AGAIN restarts the run");
  }
  pace_.go_to(*ms * kUsPerMs);
  return ok();
}

Status Show::set_speed(std::string_view speed) {
  if (equals_ignoring_case(speed, kFastest)) {
    pace_.set_speed(Pace::kFastest);
    return ok();
  }
  const std::optional<uint64_t> factor = thousandths(speed, Pace::kSpeedMin, Pace::kSpeedMax);
  if (!factor) return refusal(speed, "a speed is a number from 0.1 to 100, or MAX");
  pace_.set_speed(*factor);
  return ok();
}

// --- nodes ---------------------------------------------------------------------------------------

Result<size_t> Show::parse_node(std::string_view text) const {
  const uint64_t node = parse_uint64(text).value_or(0);
  if (node >= 1 && node <= world_->nodes()) return node - 1;
  return refusal(text, fmt::format("nodes have numbers from 1 to {}", world_->nodes()));
}

Status Show::do_by_hand(ActKind kind, std::string_view node) {
  const Result<size_t> index = parse_node(node);
  if (!index) return index.error();
  const Act act{.kind = kind, .node = *index, .at_us = pace_.time_us()};
  const std::string_view hindrance = faults_->hindrance(act);
  if (!hindrance.empty()) return Error{Errc::invalid_argument, std::string(hindrance)};
  if (options_.acts.size() == kActsMax) {
    return Error{Errc::limit_exceeded, fmt::format("at most {} actions are allowed", kActsMax)};
  }
  add_act(options_.acts, act);
  faults_->add_act(act);
  return ok();
}

Status Show::look_at(std::string_view node) {
  if (equals_ignoring_case(node, kAny)) {
    looked_at_.reset();
    return ok();
  }
  const Result<size_t> index = parse_node(node);
  if (!index) return index.error();
  looked_at_ = *index;
  return ok();
}

// --- other runs ----------------------------------------------------------------------------------

// The same, with what was done by hand.
Status Show::begin_again() {
  give_up();
  return ok();
}

Status Show::begin_seed(std::string_view seed) {
  const std::optional<uint64_t> number = parse_uint64(seed);
  if (!number || *number == ~uint64_t{0}) return refusal(seed, "a seed is a number below 2^64 - 1");
  options_.first_seed = options_.last_seed = *number;
  options_.acts.clear();
  give_up();
  return ok();
}

}  // namespace quoris::sim
